import { type ChildProcess, execFile, fork } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, cpSync, existsSync, globSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { createCa } from '@millrace/certificates'
import { type Client, createClient } from '@millrace/client'
import { freePorts } from '../../../../../packages/node/testing/src/ports.ts'
import type { NodeProgram } from '../../../harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, ProcessCluster } from '../../../harness/cluster/process-cluster.ts'
import { type DiskModel, mountModelDisk } from './model-disk.ts'
import type { ProducerCommand } from './small-producer.ts'

export const RECORD_BYTES = 1000
/** The time limit for each step of a competing workload. */
export const TIMEOUT_MS = 300_000
/** The disk space needed: the topic, its compacted copy, the journal and the reserve that a node keeps free. */
const DISK = { perTopicByte: 1.3, extraMebibytes: 1000 }
const LINES = [
  ...FEW_INTERNAL_PARTITIONS,
  'offsets.topic.replication.factor=1',
  'auto.create.topics.enable=false',
  'log.cleaner.backoff.ms=100',
  'log.segment.delete.delay.ms=100',
]

const run = promisify(execFile)

/**
 * Additions to the test cluster that only some workloads need. `console` and `bucket` (for restore points) do not apply
 * to Kafka.
 */
export type Feature = 'second node' | 'console' | 'bucket'

export interface SiteOptions {
  readonly program: NodeProgram
  readonly lines: readonly string[]
  readonly disk: DiskModel
  readonly features: ReadonlySet<Feature | undefined>
  readonly records: number
}

/** One system running on simulated disks, with the measured producer. Node 1 leads all topics. */
export class Site {
  readonly ca = createCa({ name: 'Benchmark' })
  readonly client: Client
  readonly tlsPort: number
  readonly consolePort: number
  private readonly cluster: ProcessCluster
  private readonly producer: ChildProcess
  private readonly producerEnded = new AbortController()
  private readonly directories: string[] = []
  private readonly input: string

  private constructor(cluster: ProcessCluster, [tlsPort = 0, consolePort = 0]: readonly number[]) {
    this.cluster = cluster
    this.tlsPort = tlsPort
    this.consolePort = consolePort
    this.input = join(cluster.directory, 'records')
    this.client = createClient({ bootstrap: cluster.bootstrap })
    this.producer = fork(join(import.meta.dirname, 'small-producer.ts'), cluster.bootstrap)
    this.producer.once('exit', () => this.producerEnded.abort(new Error('the small producer has failed')))
  }

  /** Starts the system under test. Disposing of `cleanup` tears the system down, even if startup failed partway. */
  static async start(options: SiteOptions, cleanup: AsyncDisposableStack): Promise<Site> {
    const { program, lines, disk, features, records } = options
    const disks = cleanup.use(new AsyncDisposableStack())
    const cluster = await ProcessCluster.prepare(features.has('second node') ? 2 : 1, [...LINES, ...lines], program)
    cleanup.defer(() => cluster.stop())
    const site = new Site(cluster, await freePorts(2))
    cleanup.defer(() => site.client.close({ timeoutMs: 0 }))
    cleanup.defer(() => void site.producer.kill())
    for (const { data, configFile } of cluster.nodes) {
      const mebibytes = (records * RECORD_BYTES * DISK.perTopicByte) / 2 ** 20 + DISK.extraMebibytes
      const directory = join(disks.use(await mountModelDisk(disk, mebibytes)).directory, 'data')
      // Kafka's log directory is already formatted, so copy it to the simulated disk.
      if (existsSync(data)) cpSync(data, directory, { recursive: true })
      appendFileSync(configFile, `log.dirs=${directory}\n${features.has('bucket') ? site.bucketLines() : ''}`)
      site.directories.push(directory)
    }
    appendFileSync(cluster.node(1).configFile, site.tlsLines())
    if (features.has('console'))
      appendFileSync(cluster.node(1).configFile, `console.listener=127.0.0.1:${site.consolePort}\n`)
    writeRecords(site.input, records)
    await cluster.startAll()
    return site
  }

  async commandProducer(command: ProducerCommand): Promise<readonly number[]> {
    const { signal } = this.producerEnded
    signal.throwIfAborted()
    this.producer.send(command)
    const [latenciesMs] = (await once(this.producer, 'message', { signal })) as [number[]]
    return latenciesMs
  }

  /** Runs kcat on the one partition of a topic, and returns its output. */
  async kcat(topic: string, ...args: readonly string[]): Promise<string> {
    const all = ['-q', '-b', this.cluster.bootstrap.join(), '-t', topic, '-p', '0', ...args]
    return (await run('kcat', all, { timeout: TIMEOUT_MS, killSignal: 'SIGKILL', maxBuffer: Infinity })).stdout
  }

  async load(topic: string, records: number): Promise<void> {
    await this.kcat(topic, '-P', '-K', ':', '-X', 'enable.idempotence=true', '-c', `${records}`, '-l', this.input)
  }

  /** Flushes all dirty pages, so that one workload's writeback does not affect the next. */
  async sync(): Promise<void> {
    await run('sync', ['--file-system', this.input, ...this.directories])
  }

  /** Drops the segments of a topic from the page cache. */
  async evict(topic: string): Promise<void> {
    await this.sync()
    const files = this.segments(topic)
    if (files.length === 0) throw new Error(`found no segments of ${topic}`)
    for (const file of files) await run('dd', [`if=${file}`, 'iflag=nocache', 'count=0'])
  }

  segments(topic: string): readonly string[] {
    return globSync(this.directories.map((directory) => join(directory, `${topic}-0*`, '*.log')))
  }

  private bucketLines(): string {
    const bucket = join(this.cluster.directory, 'bucket')
    mkdirSync(bucket, { recursive: true })
    return `remote.log.storage.url=file://${bucket}\nlog.backup.enable=false\nbackup.interval.ms=86400000\n`
  }

  private tlsLines(): string {
    const { port, peerPort } = this.cluster.node(1)
    const { key, certificate } = this.ca.issue({ name: 'node', hosts: ['127.0.0.1'] })
    const keystore = join(this.cluster.directory, 'node.pem')
    writeFileSync(keystore, key + certificate)
    const clients = `PLAINTEXT://127.0.0.1:${port},SSL://127.0.0.1:${this.tlsPort}`
    return [
      `listeners=${clients},CONTROLLER://127.0.0.1:${peerPort}`,
      `advertised.listeners=${clients}`,
      'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT',
      'ssl.keystore.type=PEM',
      `ssl.keystore.location=${keystore}`,
      'ssl.client.auth=none',
      '',
    ].join('\n')
  }
}

/** Writes kcat input lines with a key and a JSON value. Every tenth record repeats the previous key. */
function writeRecords(file: string, count: number): void {
  const line = (at: number): string =>
    `${`${at % 10 === 9 ? at - 1 : at}:{"id":${at},"text":"`.padEnd(RECORD_BYTES - 1, 'x')}"}\n`
  for (let from = 0; from < count; from += 1000)
    appendFileSync(file, Array.from({ length: 1000 }, (_, at) => line(from + at)).join(''))
}
