import { type ChildProcess, execFile, fork } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, cpSync, existsSync, globSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Cluster, NodeProgram } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../../harness/cluster/local-cluster.ts'
import { mountModelDisk } from './model-disk.ts'
import type { ProducerCommand } from './small-producer.ts'
import { eventually } from '../../../../../packages/node/testing/test/eventually.ts'

export const RECORD_BYTES = 1000
/** The time limit for each step of a competing workload. */
const TIMEOUT_MS = 120_000
/** The disk space for the journal, the small producer's topics and the reserve that a node keeps free. */
const EXTRA_MEBIBYTES = 1000
const LINES = [
  ...FEW_INTERNAL_PARTITIONS,
  'offsets.topic.replication.factor=1',
  'auto.create.topics.enable=false',
  'log.cleaner.backoff.ms=100',
  'log.segment.delete.delay.ms=100',
]

const run = promisify(execFile)

export interface Shape {
  readonly partitions: number
  readonly records: number
}

export interface SiteOptions {
  readonly program: NodeProgram
  readonly lines: readonly string[]
  /** The arguments of model-disk.sh after the size. */
  readonly disk: readonly string[]
  readonly nodes: number
  /** The records of the largest topic, and the number of such topics that are kept. */
  readonly records: number
  readonly topics: number
}

/** One system running on simulated disks, with the measured producer. Node 1 leads all topics. */
export class Site {
  readonly client: Client
  private readonly cluster: Cluster
  private readonly producer: ChildProcess
  private readonly producerEnded = new AbortController()
  private readonly directories: string[] = []
  private readonly input: string
  private readonly filled = new Map<string, string>()
  private topics = 0

  private constructor(cluster: Cluster) {
    this.cluster = cluster
    this.input = join(cluster.directory, 'records')
    this.client = createClient({ bootstrap: cluster.bootstrap })
    this.producer = fork(join(import.meta.dirname, 'small-producer.ts'), cluster.bootstrap)
    this.producer.once('exit', () => this.producerEnded.abort(new Error('the small producer has failed')))
  }

  /** Starts the system under test. Disposing of `cleanup` tears the system down, even if startup failed partway. */
  static async start(options: SiteOptions, cleanup: AsyncDisposableStack): Promise<Site> {
    const { program, lines, disk, nodes, records, topics } = options
    const disks = cleanup.use(new AsyncDisposableStack())
    const cluster = await prepareCluster(nodes, [...LINES, ...lines], program)
    cleanup.defer(() => cluster.close())
    const site = new Site(cluster)
    cleanup.defer(() => site.client.close({ timeoutMs: 0 }))
    cleanup.defer(() => void site.producer.kill())
    for (const { data, configFile } of cluster.nodes) {
      const bytes = records * RECORD_BYTES * (1.3 + (site.directories.length === 0 ? topics : 0))
      const mounted = disks.use(await mountModelDisk([`${Math.ceil(bytes / 2 ** 20) + EXTRA_MEBIBYTES}`, ...disk]))
      const directory = join(mounted.directory, 'data')
      // Kafka's log directory is already formatted, so copy it to the simulated disk.
      if (existsSync(data)) cpSync(data, directory, { recursive: true })
      appendFileSync(configFile, `log.dirs=${directory}\n`)
      site.directories.push(directory)
    }
    writeRecords(site.input, records)
    await Promise.all([cluster.startAll(), run('sync', [site.input])])
    return site
  }

  async commandProducer(command: ProducerCommand): Promise<readonly number[]> {
    const { signal } = this.producerEnded
    signal.throwIfAborted()
    this.producer.send(command)
    const [latenciesMs] = (await once(this.producer, 'message', { signal })) as [number[]]
    return latenciesMs
  }

  async createTopic({ partitions }: Shape): Promise<string> {
    const name = `bulk${++this.topics}`
    await this.client.admin.createTopic({ name, assignments: Array.from({ length: partitions }, () => [1]) })
    await until(`the creation of ${name}`, () => this.segments(name).length === partitions)
    return name
  }

  async deleteTopic(topic: string): Promise<void> {
    await this.client.admin.deleteTopic(topic)
    await until(`the deletion of ${topic}`, () => this.segments(topic).length === 0)
  }

  /** Returns a topic that is not in the page cache. Each shape is filled only once. */
  async uncachedTopic(shape: Shape): Promise<string> {
    const key = JSON.stringify(shape)
    const topic = this.filled.get(key) ?? (await this.createTopic(shape))
    if (!this.filled.has(key)) await this.load(topic, shape.records)
    this.filled.set(key, topic)
    await this.evict(topic)
    return topic
  }

  async kcat(topic: string, ...args: readonly string[]): Promise<void> {
    const all = ['-q', '-b', this.cluster.bootstrap.join(), '-t', topic, ...args]
    await run('kcat', all, { timeout: TIMEOUT_MS, killSignal: 'SIGKILL' })
  }

  async load(topic: string, records: number): Promise<void> {
    await this.kcat(topic, '-P', '-K', ':', '-X', 'enable.idempotence=true', '-c', `${records}`, '-l', this.input)
  }

  /** Flushes all dirty pages, so that one workload's writeback does not affect the next. */
  async sync(): Promise<void> {
    await run('sync', ['--file-system', ...this.directories])
  }

  /** Drops the segments of a topic from the page cache. */
  async evict(topic: string): Promise<void> {
    await this.sync()
    const files = this.segments(topic)
    if (files.length === 0) throw new Error(`found no segments of ${topic}`)
    for (const file of files) await run('dd', [`if=${file}`, 'iflag=nocache', 'count=0'])
  }

  segments(topic: string): readonly string[] {
    return globSync(this.directories.map((directory) => join(directory, `${topic}-*`, '*.log')))
  }
}

export async function until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  await eventually(what, isDone, TIMEOUT_MS)
}

/** Writes kcat input lines with a key and a JSON value. Every tenth record repeats the previous key. */
function writeRecords(file: string, count: number): void {
  const line = (at: number): string =>
    `${`${at % 10 === 9 ? at - 1 : at}:{"id":${at},"text":"`.padEnd(RECORD_BYTES - 1, 'x')}"}\n`
  for (let from = 0; from < count; from += 1000)
    appendFileSync(file, Array.from({ length: 1000 }, (_, at) => line(from + at)).join(''))
}
