// A running cluster with writers and readers, on which the procedures of the manual are carried out.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient } from '@millrace/client'
import { ClusterView, waitFor } from '../../harness/cluster/cluster-view.ts'
import { pathWithMillrace } from '../../harness/cluster/node-program.ts'
import { type NodeProcess, ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { readBack } from '../../harness/cluster/clients/read-back.ts'
import { compare, KafkaJsWriter, progress } from '../../harness/cluster/clients/writers.ts'
import { commandOf, type Page } from './page.ts'
import { secureNodes } from './secured-nodes.ts'

/** The topic of the writer and the reader. Its first partition is written to. */
export const TOPIC = 'orders'
export const PARTITIONS = 6
const VOTERS = 3
/** Fewer partitions than usual start faster. */
const QUICK = [
  'offsets.topic.num.partitions=2',
  'transaction.state.log.num.partitions=2',
  'group.initial.rebalance.delay.ms=0',
  // Each check writes an open transaction again, also one that a procedure has removed from the log to make it hang.
  'transaction.abort.timed.out.transaction.cleanup.interval.ms=3600000',
]
/** After this time the start of a node is interrupted, as is a command that has never run to completion. */
const CUT_MS = 500

export interface Ended {
  readonly code: number | null
  readonly out: string
  readonly err: string
}

export interface Running {
  /** What it has printed so far. */
  readonly printed: () => string
  readonly ended: Promise<Ended>
  /** Kills it at once, as when its terminal is lost. */
  readonly kill: () => void
}

export interface SiteOptions {
  /** Nodes that begin the cluster; the first three are its controllers. */
  readonly nodes?: number
  /** Nodes that exist, but are not started yet. */
  readonly later?: number
  /** Whether the nodes have the settings that `millrace security init` writes, in the directory `secure`. */
  readonly secured?: boolean
  /** Whether each command and each start of a node is first interrupted, then repeated. */
  readonly cut: boolean
}

/** By command, half of the time that it took to complete. */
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
  readonly cluster: ProcessCluster
  readonly view: ClusterView
  readonly client: Client
  readonly cut: boolean
  private readonly writer: KafkaJsWriter
  private readonly seen = new Set<string>()
  private readonly env: NodeJS.ProcessEnv

  private constructor(cluster: ProcessCluster, cut: boolean, secured: boolean) {
    this.cluster = cluster
    this.cut = cut
    this.view = new ClusterView(cluster)
    this.client = createClient({ bootstrap: cluster.bootstrap })
    this.writer = new KafkaJsWriter(cluster.bootstrap, TOPIC).leisurely()
    const connection = secured
      ? { MILLRACE_COMMAND_CONFIG: 'secure/admin.properties' }
      : { MILLRACE_BOOTSTRAP: cluster.bootstrap.join() }
    this.env = { ...process.env, PATH: pathWithMillrace(cluster.folder), ...connection }
  }

  static async open({ nodes = VOTERS, later = 0, secured = false, cut }: SiteOptions): Promise<Site> {
    const cluster = await ProcessCluster.prepare(nodes + later, QUICK)
    const controllers = cluster.nodes.slice(0, VOTERS)
    const voters = controllers.map(({ id, peerPort }) => `${id}@127.0.0.1:${peerPort}`).join()
    for (const { configFile } of cluster.nodes) appendFileSync(configFile, `controller.quorum.voters=${voters}\n`)
    if (secured) await secureNodes(cluster, QUICK)
    const site = new Site(cluster, cut, secured)
    try {
      const first = cluster.nodes.slice(0, nodes)
      for (const node of first) node.start()
      await Promise.all(first.map((node) => node.listening()))
      await site.client.admin.waitForBrokers(nodes)
      await site.begin(first.map(({ id }) => id))
    } catch (error) {
      await site.close()
      throw error
    }
    return site
  }

  /** Creates the topic, with replicas on all nodes, and begins to write and read. */
  private async begin(ids: readonly number[]): Promise<void> {
    const replicas = (at: number): number[] => [0, 1, 2].map((next) => ids[(at + next) % ids.length] as number)
    const assignments = Array.from({ length: PARTITIONS }, (_, at) => replicas(at))
    await this.view.createTopic(TOPIC, assignments, { 'min.insync.replicas': '2' })
    await this.view.inSync(TOPIC, 3)
    await this.writer.start()
    void this.read()
    await this.more()
  }

  private async read(): Promise<void> {
    for await (const { value } of this.client.consumer({ group: 'billing', topics: [TOPIC], from: 'earliest' }))
      this.seen.add(Buffer.from(value ?? []).toString())
  }

  node(id: number): NodeProcess {
    return this.cluster.node(id)
  }

  /** Starts a node, and waits until it serves clients. */
  async start(id: number): Promise<void> {
    const node = this.node(id)
    if (this.cut) {
      node.start()
      await sleep(CUT_MS)
      await node.kill('SIGKILL')
    }
    node.start()
    await node.listening()
  }

  async stop(id: number): Promise<void> {
    await this.node(id).kill('SIGTERM')
  }

  /** Restarts one node after the other, each when all replicas are in sync again. */
  async restartInTurn(): Promise<void> {
    for (const { id } of this.cluster.nodes) {
      await this.stop(id)
      await this.start(id)
      await this.whole()
    }
  }

  /** The path of a file in the directory where the commands run. */
  file(name: string): string {
    return join(this.cluster.folder, name)
  }

  /** Changes a setting in the file of a node. */
  set(id: number, key: string, value: string): void {
    appendFileSync(this.node(id).configFile, `${key}=${value}\n`)
  }

  /** Resolves when more records are written. The timeout detects a hang, also on a busy machine. */
  async more(): Promise<void> {
    await progress(this.writer, 50, 120_000)
  }

  /** Resolves when all partitions of a topic have all their replicas in sync. */
  async whole(topic = TOPIC): Promise<void> {
    await waitFor(`all replicas of ${topic} in sync`, 60_000, async () => {
      const { partitions } = await this.client.admin.describeTopic(topic)
      return partitions.every(({ isr, replicas }) => isr.length === replicas.length) ? true : null
    })
  }

  /** The brokers that have replicas of the topic. */
  async holders(): Promise<number[]> {
    const { partitions } = await this.client.admin.describeTopic(TOPIC)
    return [...new Set(partitions.flatMap(({ replicas }) => replicas))].toSorted((a, b) => a - b)
  }

  /**
   * Runs the command of a page that begins with these words, and returns what it printed. `changes` replaces the example's own names. `wasDone` is what the
   * command prints if the interrupted attempt had already succeeded.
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
    // On a fast machine a command completes before it is interrupted. One more run meets that case on every machine.
    if (this.cut) await check(this.shell(commandWith(page, words, changes)))
    return printed
  }

  /** Like `run`, for a command that waits for what the procedure does next. */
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

  private shell(command: string, killAfterMs = 120_000): Running {
    const child = spawn('bash', ['-c', `exec ${command}`], {
      env: this.env,
      cwd: this.cluster.folder,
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

  /** Resolves when the controllers vote again, which one with a new disk does only after it has copied the metadata. */
  async allVote(): Promise<void> {
    await waitFor('three voters', 60_000, async () => {
      const { voters, observers } = await this.view.ask((wire) => wire.quorum())
      return (voters.length === VOTERS && !observers.some((id) => voters.includes(id))) || null
    })
  }

  /** Returns the acknowledged records that the topic lacks. Rejects if the reader lacks some. */
  async lost(): Promise<readonly string[]> {
    await this.more()
    const acknowledged = [...this.writer.acknowledged]
    const { values } = await readBack(this.bootstrap(), TOPIC, 0)
    const { lost } = compare(acknowledged, values, this.writer.prefix)
    await waitFor('the reader', 60_000, () => (acknowledged.every((value) => this.seen.has(value)) ? true : null))
    return lost
  }

  private bootstrap(): string[] {
    return this.cluster.nodes.filter(({ running }) => running).map(({ port }) => `127.0.0.1:${port}`)
  }

  async close(): Promise<void> {
    // After a failure there may be no cluster to which they could write or send a leave request.
    await Promise.race([this.writer.stop(), sleep(5_000)])
    await this.client.close({ timeoutMs: 5_000 })
    await this.cluster.stop()
  }
}
