import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, statSync } from 'node:fs'
import { getPriority } from 'node:os'
import type { Cluster } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import { TestCa } from '@millrace/test-servers'
import { compilerCpuMs, compilerThreads, cpuMs, residentBytes } from '../../harness/cluster/proc.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { addTlsListener } from '../../harness/cluster/secure-listeners.ts'
import { progress } from '../../harness/report/benchmark.ts'
import { formatNumber } from '../../harness/report/result.ts'
import { percentile, sum } from '../../harness/report/statistics.ts'
import type { Answer, JavaClients } from './java-clients.ts'
import { type Load, SEGMENT_BYTES } from './loads.ts'
import type { System } from './systems.ts'

/**
 * Retention bounds the disk use, so that one topic serves all loads. Replacing the topic would send Kafka through
 * other code, which its JVMs would have to compile again.
 */
const SETTINGS = [
  'min.insync.replicas=2',
  `log.segment.bytes=${SEGMENT_BYTES}`,
  `log.retention.bytes=${64 << 20}`,
  'log.retention.check.interval.ms=1000',
  'log.segment.delete.delay.ms=100',
]
const SECTOR_BYTES = 512

export interface Window extends Answer {
  readonly perSecond: number
  readonly p99Ms: number
  /** The CPU time of all nodes per operation, without the compiler threads of a JVM. */
  readonly cpuUs: number
  /** The share of the nodes' CPU time that those threads used. */
  readonly compilerShare: number
  /** The bytes written to disk per byte produced. It is complete only for loads at full speed. */
  readonly amplification: number
  readonly residentMb: number
}

/** Three nodes of one system. */
export class MeasuredCluster {
  readonly name: System['name']
  readonly processes: Cluster
  readonly #java: JavaClients
  #connection: Readonly<Record<string, string>>
  readonly #topics = new Set<string>()

  private constructor(name: System['name'], processes: Cluster, java: JavaClients) {
    this.name = name
    this.processes = processes
    this.#java = java
    this.#connection = { 'bootstrap.servers': processes.bootstrap.join() }
  }

  /** Prepares the nodes without starting them. */
  static async prepare(system: System, java: JavaClients, cleanup: AsyncDisposableStack): Promise<MeasuredCluster> {
    const processes = await prepareCluster(3, [...SETTINGS, ...(system.lines ?? [])], system.program)
    cleanup.defer(() => processes.close())
    const cluster = new MeasuredCluster(system.name, processes, java)
    if (system.usesTls === true) await cluster.#useTls(cleanup.adopt(new TestCa(), (ca) => ca.remove()))
    return cluster
  }

  async window(load: Load, seconds: number): Promise<Window> {
    const { nodes, directory } = this.processes
    const command = { connection: this.#connection, topic: await this.#topicFor(load), load, rate: load.rate }
    await this.#java.run({ ...command, seconds: 0 })
    const total = (read: (pid: number) => number): number =>
      sum(nodes.map((node) => (node.running ? read(node.pid) : NaN)))
    const [cpuBefore, compilerBefore, diskBefore] = [total(cpuMs), total(compilerCpuMs), deviceBytes(directory)]
    const answer = await this.#java.run({ ...command, seconds })
    const [usedMs, compilerMs] = [total(cpuMs) - cpuBefore, total(compilerCpuMs) - compilerBefore]
    // The sync is not timed. In a long run, the kernel writes Kafka's records back while Kafka accepts the next ones.
    const syncMs = load.rate === 0 ? this.sync() : 0
    const latencies = answer.samples.map(([, latencyMs]) => latencyMs)
    const figures = {
      perSecond: answer.done / answer.seconds,
      p99Ms: percentile(latencies, 99),
      cpuUs: (1_000 * (usedMs - compilerMs)) / answer.done,
      compilerShare: compilerMs / usedMs,
    }
    const known = Object.entries({ ...figures, syncMs }).filter(([, value]) => value > 0)
    progress(`${load.title}, ${this.name}: ${known.map(([name, value]) => `${name}=${formatNumber(value)}`).join(' ')}`)
    const amplification = (deviceBytes(directory) - diskBefore) / (answer.done * load.recordBytes)
    return { ...answer, ...figures, amplification, residentMb: total(residentBytes) / 1e6 }
  }

  /** Writes the page cache to disk, where it would otherwise delay the next system's fsyncs. Returns the duration. */
  sync(): number {
    const startMs = performance.now()
    spawnSync('sync', ['--file-system', this.processes.directory])
    return performance.now() - startMs
  }

  /** Raises the priority of the JVM's compilers, which shortens a warm-up. Without the privilege, nothing changes. */
  favorCompilers(levels: number): void {
    const threads = this.processes.nodes.flatMap(({ pid }) => [...compilerThreads(pid).keys()])
    spawnSync('renice', [`${getPriority() - levels}`, '-p', ...threads])
  }

  async #useTls(ca: TestCa): Promise<void> {
    const addresses: string[] = []
    for (const node of this.processes.nodes) addresses.push(`127.0.0.1:${await addTlsListener(node, ca)}`)
    this.#connection = {
      'bootstrap.servers': addresses.join(),
      'security.protocol': 'SSL',
      'ssl.truststore.type': 'PEM',
      'ssl.truststore.location': ca.path,
    }
  }

  async #topicFor({ partitions }: Load): Promise<string> {
    const name = `load-${partitions}`
    if (this.#topics.has(name)) return name
    await using client = createClient({ bootstrap: this.processes.bootstrap })
    await client.admin.createTopic({ name, partitions, replicationFactor: 3 })
    this.#topics.add(name)
    return name
  }
}

/**
 * Returns the bytes written to the block device that holds a directory, or NaN without one. The counter of a process
 * would be too high, because it counts a whole large page of the page cache for each small write.
 */
function deviceBytes(directory: string): number {
  const { dev } = statSync(directory)
  const file = `/sys/dev/block/${(dev >> 8) & 0xfff}:${(dev & 0xff) | ((dev >> 12) & 0xfff00)}/stat`
  return existsSync(file) ? Number(readFileSync(file, 'utf8').trim().split(/\s+/)[6]) * SECTOR_BYTES : NaN
}
