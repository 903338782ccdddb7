// A cluster of real processes on localhost, which tests can kill.
import type { ChildProcess } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createClient } from '@millrace/client'
import { isListening, KillableProcess } from '@millrace/chaos/process'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { MILLRACE, type NodeProgram } from './node-program.ts'

/**
 * Gives the offsets and transaction topics few partitions. With the default of 50, each node would create and open 100
 * logs.
 */
export const FEW_INTERNAL_PARTITIONS = [
  'offsets.topic.num.partitions=3',
  'transaction.state.log.num.partitions=3',
  'share.coordinator.state.topic.num.partitions=3',
]

/** A log line of a node. Nodes write one JSON object per line to standard output. */
export interface LogLine {
  readonly level: string
  readonly time: string
  readonly node: number
  readonly event: string
  readonly [field: string]: unknown
}

interface NodePorts {
  readonly port: number
  readonly peerPort: number
  readonly httpPort: number
}

/** A node. Its files remain when its process exits. */
export class NodeProcess extends KillableProcess {
  readonly id: number
  port: number
  readonly peerPort: number
  /** The port for metrics and the state of groups. */
  readonly httpPort: number
  configFile: string
  /** Settings that take precedence over those in the file, evaluated at each start. Only for Millrace. */
  overrides: () => readonly string[] = () => []
  /** The file that collects the node's standard output across restarts. */
  readonly logFile: string
  /** The file that collects the node's standard error across restarts. */
  readonly errorFile: string
  /** The node's log directory (`log.dirs`). */
  readonly data: string
  program: NodeProgram

  constructor(id: number, ports: NodePorts, directory: string, program = MILLRACE) {
    super()
    this.id = id
    this.program = program
    this.port = ports.port
    this.peerPort = ports.peerPort
    this.httpPort = ports.httpPort
    this.configFile = join(directory, `n${id}.properties`)
    this.logFile = join(directory, `n${id}.log`)
    this.errorFile = join(directory, `n${id}.err`)
    this.data = join(directory, `n${id}`, 'data')
  }

  /** Starts the node with its existing files. Pass a different `program` to upgrade the node. */
  start(program = this.program): void {
    this.program = program
    const flags = this.overrides().flatMap((line) => ['--override', line])
    // The node exits when its IPC channel closes, so it cannot outlive this process.
    this.spawnWithFiles([...this.program.command(this.configFile), ...flags], this.logFile, {
      errorFile: this.errorFile,
    })
  }

  /** Resolves when the node accepts connections of clients. */
  async listening(timeoutMs = 60_000): Promise<void> {
    if (await this.waitUntil(() => isListening(this.port), timeoutMs)) return
    const problem = this.running
      ? `did not listen within ${timeoutMs} ms`
      : `exited (${this.child?.signalCode ?? this.exitCode}) before it could listen`
    throw new Error(`node ${this.id} ${problem}; see its log ${this.logFile}\n${this.errors()}`)
  }

  /** Waits until the node exits, and returns its exit code. Used when the start is expected to fail. */
  async ended(timeoutMs = 30_000): Promise<number | null> {
    if (this.running) {
      const late = AbortSignal.timeout(timeoutMs)
      await once(this.child as ChildProcess, 'exit', { signal: late }).catch(() => {
        throw new Error(`node ${this.id} was still running after ${timeoutMs} ms`)
      })
    }
    return this.exitCode
  }

  /** Returns the node's standard output lines, across all restarts. */
  output(): string[] {
    if (!existsSync(this.logFile)) return []
    return readFileSync(this.logFile, 'utf8')
      .split('\n')
      .filter((line) => line !== '')
  }

  /** Returns the node's parsed log lines from index `from`, across all restarts. Throws if a line is not JSON. */
  lines(from = 0): LogLine[] {
    return this.output()
      .slice(from)
      .map((line) => JSON.parse(line) as LogLine)
  }

  /** Returns the node's standard error, across all restarts. */
  errors(): string {
    return existsSync(this.errorFile) ? readFileSync(this.errorFile, 'utf8') : ''
  }
}

/** Nodes that are both controller and broker, with their files in a temporary directory. */
export class ProcessCluster {
  readonly nodes: readonly NodeProcess[]
  readonly directory: string

  private constructor(directory: string, nodes: readonly NodeProcess[]) {
    this.directory = directory
    this.nodes = nodes
  }

  /** Writes the properties files, with `lines` added, but does not start the nodes. */
  static async prepare(count = 3, lines: readonly string[] = [], program = MILLRACE): Promise<ProcessCluster> {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-e2e-'))
    const ports = await freePorts(count * 3)
    const nodes = Array.from({ length: count }, (_, at) => {
      const [port, peerPort, httpPort] = [0, count, 2 * count].map((from) => ports[from + at] as number)
      return new NodeProcess(at + 1, { port, peerPort, httpPort } as NodePorts, directory, program)
    })
    const voters = nodes.map(({ id, peerPort }) => `${id}@127.0.0.1:${peerPort}`).join(',')
    for (const node of nodes) {
      mkdirSync(dirname(node.data))
      const own = [
        'process.roles=broker,controller',
        `node.id=${node.id}`,
        `controller.quorum.voters=${voters}`,
        `listeners=PLAINTEXT://127.0.0.1:${node.port},CONTROLLER://127.0.0.1:${node.peerPort}`,
        `advertised.listeners=PLAINTEXT://127.0.0.1:${node.port}`,
        'controller.listener.names=CONTROLLER',
        'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT',
        `log.dirs=${node.data}`,
        ...program.lines(node),
        ...lines,
      ]
      writeFileSync(node.configFile, `${own.join('\n')}\n`)
      program.prepare(node.configFile)
    }
    return new ProcessCluster(directory, nodes)
  }

  static async start(count = 3, lines: readonly string[] = [], program = MILLRACE): Promise<ProcessCluster> {
    const cluster = await ProcessCluster.prepare(count, lines, program)
    try {
      await cluster.startAll()
    } catch (error) {
      await cluster.stop()
      throw error
    }
    return cluster
  }

  /** Starts all stopped nodes, and resolves when the cluster has all brokers. */
  async startAll(): Promise<void> {
    for (const node of this.nodes) if (!node.running) node.start()
    await Promise.all(this.nodes.map((node) => node.listening()))
    await using client = createClient({ bootstrap: this.bootstrap })
    await client.admin.waitForBrokers(this.nodes.length)
  }

  get bootstrap(): string[] {
    return this.nodes.map(({ port }) => `127.0.0.1:${port}`)
  }

  node(id: number): NodeProcess {
    const node = this.nodes.find((candidate) => candidate.id === id)
    if (node === undefined) throw new Error(`no node ${id}`)
    return node
  }

  /** Kills every process and deletes the directory. With `keep` or MILLRACE_KEEP the directory remains. */
  async stop(keep = process.env['MILLRACE_KEEP'] !== undefined): Promise<void> {
    await Promise.all(this.nodes.map((node) => node.kill('SIGKILL')))
    if (keep) process.stdout.write(`the files and logs of the nodes are in ${this.directory}\n`)
    else rmSync(this.directory, { recursive: true, force: true })
  }
}
