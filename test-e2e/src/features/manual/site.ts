// A "site" is a running cluster under load, on which the manual's procedures are tested.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, existsSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, NodeProgram, ProcessNode } from '@millrace/chaos'
import { type Client, type ClientOptions, connectionOptions, createClient } from '@millrace/client'
import { ClusterView, waitFor } from '../../harness/cluster/cluster-view.ts'
import { pathWithMillrace } from '../../harness/cluster/node-program.ts'
import { closeCluster, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { commandOf, type Page } from './page.ts'
import { secureNodes, type Security } from './secured-nodes.ts'

/** The topic that the manual's examples use. Every load includes it. */
export const TOPIC = 'orders'
/** The administrator's settings on a secured site. */
export const ADMIN_CONFIG = 'secure/admin.properties'
const VOTERS = 3
/** Fewer partitions than the default, for a faster start. */
const QUICK = [
  'offsets.topic.num.partitions=2',
  'transaction.state.log.num.partitions=2',
  'share.coordinator.state.topic.num.partitions=2',
  'group.initial.rebalance.delay.ms=0',
]
/** The delay before interrupting a node's start, or a command whose duration is not known yet. */
const CUT_MS = 500

export interface Ended {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

export interface Running {
  /** Returns the command's output so far. */
  readonly printed: () => string
  readonly ended: Promise<Ended>
  /** Kills the command immediately, as if its terminal were lost. */
  readonly kill: () => void
}

/** The applications that use a site while its procedures are carried out. */
export interface Load {
  /** The topics whose replicas must be in sync before the next node is stopped. */
  topics(): Promise<readonly string[]>
  /** Resolves when more records are written. */
  more(): Promise<void>
}

const NO_LOAD: Load = {
  topics: () => Promise.resolve([]),
  more: () => Promise.resolve(),
}

export interface SiteOptions {
  /** The number of initial nodes. The first three are the controllers. */
  readonly nodes?: number
  /** The number of additional nodes that are configured but not started. */
  readonly later?: number
  /** If set, the nodes have the settings that `millrace security init` writes, in the directory `secure`. */
  readonly security?: Security
  /** Further settings of a node. */
  readonly settings?: (node: ProcessNode, directory: string) => readonly string[]
  /** The program that the initial nodes run. Defaults to this checkout. */
  readonly program?: NodeProgram
  /** Whether each command and each start of a node is first interrupted, then repeated. */
  readonly cut: boolean
}

/**
 * For each command, half of its measured duration in milliseconds. The next run of the command is interrupted after
 * that time.
 */
const middles = new Map<string, number>()

function commandWith(page: Page, words: string, changes: Readonly<Record<string, string>>): string {
  let command = commandOf(page, words)
  for (const [from, to] of Object.entries(changes)) {
    if (!command.includes(from)) throw new Error(`"${command}" does not contain "${from}"`)
    command = command.replace(from, to)
  }
  if (!command.startsWith('millrace ')) throw new Error(`"${command}" is not a command of millrace`)
  return command
}

export class Site {
  readonly cluster: Cluster
  /** A view of the cluster through raw requests, which requires a plaintext listener. */
  readonly view: ClusterView
  readonly client: Client
  readonly cut: boolean
  /** The environment of the commands. */
  readonly env: NodeJS.ProcessEnv
  load = NO_LOAD

  private constructor(cluster: Cluster, connection: ClientOptions, { cut, security }: SiteOptions) {
    this.cluster = cluster
    this.cut = cut
    this.view = new ClusterView(cluster)
    this.client = createClient(connection)
    const variables =
      security === undefined
        ? { MILLRACE_BOOTSTRAP: cluster.bootstrap.join() }
        : { MILLRACE_COMMAND_CONFIG: ADMIN_CONFIG }
    this.env = {
      ...process.env,
      PATH: pathWithMillrace(cluster.directory),
      XDG_STATE_HOME: this.file('xdg-state'),
      ...variables,
    }
  }

  static async open(options: SiteOptions): Promise<Site> {
    const { nodes = VOTERS, later = 0, security, settings, program } = options
    const cluster = await prepareCluster(nodes + later, QUICK)
    const controllers = cluster.nodes.slice(0, VOTERS)
    const voters = controllers.map(({ id, peerPort }) => `${id}@127.0.0.1:${peerPort}`).join()
    for (const { configFile } of cluster.nodes) appendFileSync(configFile, `controller.quorum.voters=${voters}\n`)
    if (security !== undefined) await secureNodes(cluster, { security, voters: VOTERS, lines: QUICK })
    const connection =
      security === 'required'
        ? await connectionOptions(join(cluster.directory, ADMIN_CONFIG))
        : { bootstrap: cluster.bootstrap }
    const site = new Site(cluster, connection, options)
    try {
      for (const node of cluster.nodes)
        for (const line of settings?.(node, cluster.directory) ?? []) appendFileSync(node.configFile, `${line}\n`)
      const first = cluster.nodes.slice(0, nodes)
      for (const node of first) node.launch(program)
      await Promise.all(first.map((node) => node.listening()))
      await site.client.admin.waitForBrokers(nodes)
    } catch (error) {
      await site.close()
      throw error
    }
    return site
  }

  node(id: number): ProcessNode {
    return this.cluster.node(id)
  }

  running(): ProcessNode[] {
    return this.cluster.nodes.filter(({ running }) => running)
  }

  /** Starts a node, and waits until it serves clients. */
  async start(id: number, program?: NodeProgram): Promise<void> {
    const node = this.node(id)
    node.program = program ?? node.program
    if (this.cut) {
      node.launch()
      await sleep(CUT_MS)
      await node.kill('SIGKILL')
    }
    await node.start()
  }

  async stop(id: number): Promise<void> {
    await this.node(id).kill('SIGTERM')
  }

  /** Performs a rolling restart with `cluster restart`. Pass `program` to upgrade the nodes. */
  async rollingRestart(program?: NodeProgram): Promise<void> {
    const restart = async (id: number): Promise<void> => {
      await this.stop(id)
      await this.start(id, program)
    }
    await this.runRestart(
      restart,
      this.running()
        .map(({ id }) => id)
        .join(' '),
    )
  }

  /**
   * Runs the manual's `cluster restart` with further arguments, and returns its output. The nodes are children of this
   * process, so the restart command creates a file, which is removed once `restart` has handled that node.
   */
  async runRestart(restart: (id: number) => Promise<void>, args = ''): Promise<string> {
    const request = `'touch restart-{id}; while [ -e restart-{id} ]; do sleep 0.1; done' ${args}`
    const changes = { "'ssh {host} sudo systemctl restart millrace'": request }
    const output = this.run('restart', 'millrace cluster restart --command', changes)
    const ended = Promise.allSettled([output])
    while ((await Promise.race([ended, sleep(50)])) === undefined)
      for (const { id } of this.cluster.nodes) {
        const file = this.file(`restart-${id}`)
        if (existsSync(file)) await restart(id).finally(() => rmSync(file))
      }
    return output
  }

  /** Performs a rolling restart by hand, which also works while the administrator cannot log in. */
  async restartInTurn(): Promise<void> {
    for (const { id } of this.running()) {
      await this.stop(id)
      await this.start(id)
      await this.whole()
    }
  }

  /** The path of a file in the directory where the commands run. */
  file(name: string): string {
    return join(this.cluster.directory, name)
  }

  /** Changes a setting in the file of a node. */
  set(id: number, key: string, value: string): void {
    appendFileSync(this.node(id).configFile, `${key}=${value}\n`)
  }

  /** Resolves when more records are written. */
  async more(): Promise<void> {
    await this.load.more()
  }

  /** Waits until every partition of the topic has a full ISR. By default, checks all topics of the load. */
  async whole(topic?: string): Promise<void> {
    for (const name of topic === undefined ? await this.load.topics() : [topic])
      await waitFor(`all replicas of ${name} in sync`, 120_000, async () => {
        const { partitions } = await this.client.admin.describeTopic(name)
        return partitions.every(({ isr, replicas }) => isr.length === replicas.length) ? true : null
      })
  }

  /** The brokers that have replicas of the topic. */
  async holders(): Promise<number[]> {
    const { partitions } = await this.client.admin.describeTopic(TOPIC)
    return [...new Set(partitions.flatMap(({ replicas }) => replicas))].toSorted((a, b) => a - b)
  }

  /**
   * Finds the command that starts with `words` on a page of the manual, runs it, and returns its output. `changes`
   * replaces names in the documented command. `wasDone` is an error message to tolerate, because it shows that an
   * earlier, interrupted attempt already succeeded.
   */
  async run(
    page: Page,
    words: string,
    changes: Readonly<Record<string, string>> = {},
    wasDone?: string,
  ): Promise<string> {
    const check = async ({ ended }: Running): Promise<string> => {
      const { code, out, err } = await ended
      if (code !== 0 && !(this.cut && wasDone !== undefined && err.includes(wasDone)))
        throw new Error(`"${words}" ended with ${code}: ${out}${err}`)
      return out + err
    }
    const printed = await check(await this.begun(page, words, changes))
    // Run the command again, to test that repeating it is safe after it has completed.
    if (this.cut) await check(this.shell(commandWith(page, words, changes)))
    return printed
  }

  /**
   * Like `run`, but does not wait for the command to finish. Use it for a command that cannot finish until the
   * procedure's next step has run.
   */
  async begun(page: Page, words: string, changes: Readonly<Record<string, string>> = {}): Promise<Running> {
    const command = commandWith(page, words, changes)
    if (this.cut) await this.shell(command, middles.get(words) ?? CUT_MS).ended
    const startedMs = performance.now()
    const running = this.shell(command)
    void running.ended.then(() => {
      if (!this.cut) middles.set(words, (performance.now() - startedMs) / 2)
    })
    return running
  }

  /** Runs a command, and confirms it if it asks, as its reader would on a terminal. */
  private shell(command: string, killAfterMs = 180_000): Running {
    let running = this.spawn(command, killAfterMs)
    const ended = running.ended.then((result) => {
      if (!result.err.includes('no terminal to confirm')) return result
      running = this.spawn(`${command} --yes`, killAfterMs)
      return running.ended
    })
    return { printed: () => running.printed(), ended, kill: () => running.kill() }
  }

  private spawn(command: string, killAfterMs: number): Running {
    const child = spawn('bash', ['-c', `exec ${command}`], {
      env: this.env,
      cwd: this.cluster.directory,
      stdio: ['ignore', 'pipe', 'pipe'],
    })
    const timer = setTimeout(() => child.kill('SIGKILL'), killAfterMs)
    let [out, err] = ['', '']
    child.stdout.setEncoding('utf8').on('data', (text: string) => (out += text))
    child.stderr.setEncoding('utf8').on('data', (text: string) => (err += text))
    const ended = once(child, 'close').then(([code]) => {
      clearTimeout(timer)
      return { code: code as number | null, out, err }
    })
    return { printed: () => out, ended, kill: () => void child.kill('SIGKILL') }
  }

  /** Waits until all controllers are voters again. A controller with a new disk must replicate the metadata first. */
  async allVote(): Promise<void> {
    await waitFor('three voters', 60_000, async () => {
      const { voters, observers } = await this.client.admin.quorum.describe()
      return (voters.length === VOTERS && !observers.some(({ id }) => voters.some((voter) => voter.id === id))) || null
    })
  }

  /** Stops the cluster. If `keep` is set, its files and logs are not deleted. */
  async close(keep?: boolean): Promise<void> {
    // Limit the wait, because after a failure the client may have no cluster to send a leave request to.
    await this.client.close({ timeoutMs: 5_000 })
    await closeCluster(this.cluster, keep)
  }
}
