import { type ChildProcess, fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { NodeProgram } from '@millrace/chaos'
import { type Client, createClient, type NewTopic, type ProducerOptions, type ProducerRecord } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { bundledMain } from '../../../../packages/cli/test/bundle.ts'
import { until } from '../../harness/cluster/cluster-view.ts'
import { FEW_INTERNAL_PARTITIONS, replicatedOn, startCluster } from '../../harness/cluster/local-cluster.ts'
import { millraceFrom } from '../../harness/cluster/node-program.ts'
import { sum } from '../../harness/report/statistics.ts'
import { cycle, type Input, orderRecords, SAMPLES } from './orders.ts'

export const PARTITIONS = 3
const ROOT = join(import.meta.dirname, '../../../..')
/** The CLI as a bundle, which is how it is installed. */
export const BUNDLE: string = await bundledMain(ROOT)
export const NODE: NodeProgram = millraceFrom(BUNDLE)
const COMMAND_HOST = join(ROOT, 'packages/cli/bench/command-host.ts')
const SETTINGS = [
  ...FEW_INTERNAL_PARTITIONS,
  ...replicatedOn(1),
  'group.initial.rebalance.delay.ms=0',
  'log.segment.delete.delay.ms=0',
]
const LONGEST_WAIT_MS = 120_000
const LONGEST_POLL_MS = 100

/** Returns further settings of a node. The files and servers that they name belong to `directory` and `stack`. */
export type Settings = (directory: string, stack: AsyncDisposableStack) => string[] | Promise<string[]>

type Records = readonly Omit<ProducerRecord, 'topic'>[]

/** Waits for work that a server does by itself. Polling costs CPU time too, so it is not done often. */
export function finished(what: string, isFinished: () => Promise<boolean> | boolean): Promise<void> {
  return until(what, LONGEST_WAIT_MS, isFinished, LONGEST_POLL_MS)
}

/** Writes records as fast as the producer takes them. */
export async function write(client: Client, topic: string, records: Records, options?: ProducerOptions): Promise<void> {
  await using producer = client.producer(options)
  for (let at = 0; at < records.length; at += 5_000)
    await producer.sendAll(records.slice(at, at + 5_000).map((record) => ({ topic, ...record })))
}

/** One node with its registry, and the files, topics and programs that the cases of a suite use. */
export class Site implements AsyncDisposable {
  readonly client: Client
  readonly bootstrap: string
  readonly registry: string
  readonly stack: AsyncDisposableStack
  readonly #directory: string
  readonly #shared = new Map<string, unknown>()
  readonly #afterTrial: (() => unknown)[] = []
  #names = 0

  private constructor(stack: AsyncDisposableStack, directory: string, bootstrap: string, registry: string) {
    this.client = stack.use(createClient({ bootstrap: [bootstrap] }))
    this.bootstrap = bootstrap
    this.registry = registry
    this.stack = stack
    this.#directory = directory
  }

  static async start(settings?: Settings): Promise<Site> {
    await using stack = new AsyncDisposableStack()
    const directory = stack.adopt(mkdtempSync(join(tmpdir(), 'millrace-features-')), (path) =>
      rmSync(path, { recursive: true, force: true }),
    )
    const registry = `127.0.0.1:${(await freePorts(1)).join()}`
    const lines = [...SETTINGS, `schema.registry.listener=${registry}`, ...((await settings?.(directory, stack)) ?? [])]
    const cluster = stack.adopt(await startCluster(1, lines, NODE), (started) => started.close())
    await finished('the registry', async () => (await fetch(`http://${registry}/readyz`)).ok)
    return new Site(stack.move(), directory, cluster.bootstrap.join(), `http://${registry}`)
  }

  /** Returns a name that nothing has yet. */
  name(): string {
    return `n${this.#names++}x`
  }

  /** Makes something once for all trials of the suite. */
  shared<T>(key: string, make: () => T): T {
    if (!this.#shared.has(key)) this.#shared.set(key, make())
    return this.#shared.get(key) as T
  }

  /** Returns the path of a file for this trial. */
  file(content?: string): string {
    const path = join(this.#directory, this.name())
    if (content !== undefined) writeFileSync(path, content)
    this.afterTrial(() => rmSync(path, { recursive: true, force: true }))
    return path
  }

  /** Creates a topic for this trial. */
  async topic(records: Records = [], options: Omit<NewTopic, 'name'> = {}): Promise<string> {
    const name = await this.#filled(records, options)
    this.afterTrial(() => this.client.admin.deleteTopic(name))
    return name
  }

  /** Returns a topic that all trials may read. The name of `make` and `label` identify it. */
  input(n: number, make: (n: number) => readonly Input[] = orderRecords, label = ''): Promise<string> {
    return this.shared(`topic ${make.name} ${label} ${n}`, () => this.#filled(make(n), {}))
  }

  /** Returns `n` records, among which the same orders recur. */
  records(n: number): readonly Input[] {
    return cycle(
      n,
      this.shared('records', () => orderRecords(SAMPLES)),
    )
  }

  /** Returns the number of offsets that a topic has used. */
  async end(topic: string): Promise<number> {
    return sum((await this.client.admin.topicOffsets(topic, 'latest')).map(Number))
  }

  /** Returns the sum of a group's committed offsets. */
  async committed(group: string): Promise<number> {
    return sum((await this.client.admin.groups.offsets(group)).map(({ offset }) => offset))
  }

  /** Reads a topic to its end, and returns the number of its committed records. */
  async count(topic: string): Promise<number> {
    let count = 0
    for await (const records of this.client.consumer({ assign: [{ topic }], until: 'end' }).batches())
      count += records.length
    return count
  }

  /** Runs a command of the CLI in a process that is warm, and returns the path of its output. */
  async cli(args: readonly string[], input: string = '/dev/null'): Promise<string> {
    const host = this.shared(`host ${args[0]}`, () => this.#startHost(args[0] as string))
    const output = this.file()
    host.send({ args, input, output })
    const [error] = (await once(host, 'message')) as [string]
    if (error !== '') throw new Error(`millrace ${args.join(' ')}: ${error}`)
    return output
  }

  /** Runs kcat, and returns the path of its output. */
  async kcat(...args: readonly string[]): Promise<string> {
    const output = this.file()
    const fd = openSync(output, 'w')
    const child = spawn('kcat', ['-q', '-b', this.bootstrap, ...args], { stdio: ['ignore', fd, 'inherit'] })
    closeSync(fd)
    const [code] = (await once(child, 'exit')) as [number]
    if (code !== 0) throw new Error(`kcat ${args.join(' ')} exited with code ${code}`)
    return output
  }

  afterTrial(clean: () => unknown): void {
    this.#afterTrial.push(clean)
  }

  /** Removes what the trial has made, so that the next one meets the same node. */
  async endTrial(): Promise<void> {
    for (const clean of this.#afterTrial.splice(0).toReversed()) await clean()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stack.disposeAsync()
  }

  async #filled(records: Records, options: Omit<NewTopic, 'name'>): Promise<string> {
    const name = this.name()
    await this.client.admin.createTopic({ name, partitions: PARTITIONS, ...options })
    await write(this.client, name, records)
    return name
  }

  #startHost(command: string): ChildProcess {
    const env = { ...process.env, MILLRACE_BOOTSTRAP: this.bootstrap, MILLRACE_REGISTRY: this.registry }
    const host = fork(COMMAND_HOST, [command], { env })
    host.once('exit', (code) => host.emit('message', `the process exited with code ${code}`))
    return this.stack.adopt(host, () => void host.kill('SIGKILL'))
  }
}

export function linesOf(path: string): string[] {
  return readFileSync(path, 'utf8').split('\n').slice(0, -1)
}

/** Unlike `linesOf`, this works for a file that is too large for a string. */
export function countLines(path: string): number {
  const bytes = readFileSync(path)
  let count = 0
  for (let at = bytes.indexOf('\n'); at >= 0; at = bytes.indexOf('\n', at + 1)) count++
  return count
}
