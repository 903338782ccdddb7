import { readdirSync, writeFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '@millrace/client'
import { KafkaJsWriter, longestGap, progress } from '../../harness/cluster/clients/writers.ts'
import type { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { ClusterNodes } from './cluster-nodes.ts'
import type { Fields, JavaClients, WindowResult } from './java-clients.ts'
import type { Link } from './link.ts'
import type { Load } from './loads.ts'
import { type Counts, nameOf, type Window } from './results.ts'
import type { Deployment, Flush, Setup, Sources, SystemName } from './systems.ts'
import { deviceBytes, JAVA_COMPILER, meter, prioritize, sum, syncDisks, type Usage, withSystemCalls } from './usage.ts'

/** To limit disk use, a topic that has received this many bytes is replaced before the next measurement. */
const MAX_TOPIC_BYTES = 1e9
// Timeouts.
const COMMAND_MS = 60_000
const PARTITION_MS = 60
const BACKLOG_RECORD_MS = 0.3
const CLEANUP_MS = 20_000
/** Kafka's default for `flush.messages`. */
const NEVER = '9223372036854775807'
const COMPILER_PRIORITY = 7
const IDLE_TOPIC = 'idle'

/** The topic of a load, with the clients that are connected to it. */
interface Topic {
  readonly name: string
  readonly load: Load
  producedBytes: number
}

export interface Tools extends Sources {
  readonly java: JavaClients
  /** The delayed link between nodes, which only the production deployment uses. */
  readonly link: Link | undefined
  readonly backlogRecords: number
}

/** One system's nodes, which run throughout all loads, plus the topics and clients of the current load. */
export class MeasuredCluster {
  private static topics = 0
  readonly system: SystemName
  readonly nodes: ClusterNodes
  private readonly processes: ProcessCluster
  private readonly tools: Tools
  /**
   * The current flush mode, or null if it must be applied again. Kafka sets the mode per topic, so a new topic may not
   * have it yet.
   */
  private flush: Flush | null
  /** The open topics. Only `mix` opens more than one. */
  private readonly topics: Topic[] = []
  private idlePartitions = 0

  private constructor(nodes: ClusterNodes, flush: Flush, tools: Tools) {
    this.system = nodes.system
    this.nodes = nodes
    this.processes = nodes.processes
    this.flush = flush
    this.tools = tools
  }

  static async prepare(system: SystemName, setup: Setup, tools: Tools): Promise<MeasuredCluster> {
    return new MeasuredCluster(await ClusterNodes.prepare(system, setup, tools), setup.flush, tools)
  }

  /** Switches to a deployment. Returns the startup time, or undefined if the processes were already running. */
  async deploy(deployment: Deployment, say: (text: string) => void): Promise<number | undefined> {
    return this.nodes.deployment === deployment ? undefined : this.reset(deployment, say)
  }

  /** Like `deploy`, but it always begins with an empty cluster. */
  async reset(deployment: Deployment, say: (text: string) => void): Promise<number | undefined> {
    if (this.nodes.deployment === null) return this.nodes.deploy(deployment)
    this.idlePartitions = 0
    await this.run('disconnect', {})
    if (this.system !== 'Kafka') return this.nodes.deploy(deployment)
    try {
      await this.nodes.redeploy(deployment)
      return undefined
    } catch (error) {
      say(`Kafka gets new JVMs, because it did not restart in the warm ones: ${String(error)}`)
      return this.nodes.deploy(deployment)
    }
  }

  stop(): Promise<void> {
    return this.processes.stop()
  }

  /**
   * Prepares to measure a load. Only Kafka can switch the flush mode without a restart, because in Kafka flushing is a
   * topic setting.
   */
  async prepareWindow(load: Load, flush: Flush): Promise<void> {
    await this.use([load])
    this.nodes.throwIfCrashed()
    if (load.step === 'work') await this.refill(this.topic)
    if (flush !== this.flush) await this.setFlush(flush)
    // Flush the previous system's dirty pages, which would slow down this system's fsyncs.
    await syncDisks()
  }

  /** Measures the load for one window. For full-speed loads, the window includes flushing the data to disk. */
  async window(seconds: number, rate = this.topic.load.rate): Promise<Window> {
    const used = meter(this.processes.nodes)
    const playing = this.play(seconds, this.topic, rate)
    const delayed = this.nodes.deployment === 'production' ? this.tools.link : undefined
    const [played, link] = await Promise.all([playing, delayed?.measureDuring(playing)])
    const playedMs = performance.now()
    if (rate === 0 && this.topic.load.step !== 'read-backlog') await syncDisks()
    const syncSeconds = (performance.now() - playedMs) / 1_000
    const { cpuMs, compilerMs } = used()
    return { ...played, seconds: played.seconds + syncSeconds, cpuMs, compilerMs, ...(link && { link }) }
  }

  /** Runs several loads at the same time. */
  async mix(loads: readonly Load[], seconds: number): Promise<Usage> {
    await this.use(loads)
    const used = meter(this.processes.nodes)
    await completeAll(this.topics.map((topic) => this.play(seconds, topic)))
    return used()
  }

  /**
   * Raises the priority of the JVM's compiler threads during a warm-up, so that they do not compete with dozens of
   * other threads.
   */
  async favorCompilers<T>(warmUp: () => Promise<T>): Promise<T> {
    const set = (levels: number): void => {
      for (const node of this.processes.nodes) if (node.running) prioritize(node.pid, JAVA_COMPILER, levels)
    }
    set(COMPILER_PRIORITY)
    return warmUp().finally(() => set(0))
  }

  /** Runs the load to count system calls and allocations. Counting slows the nodes, so the timings are discarded. */
  async count(seconds: number): Promise<Counts> {
    const { nodes, directory } = this.processes
    await this.nodes.askAll('count')
    const [diskBefore, used] = [deviceBytes(directory), meter(nodes)]
    const [{ done, requests, producedBytes }, systemCalls] = await withSystemCalls(nodes, () => this.play(seconds))
    const { contextSwitches } = used()
    const allocatedBytes = sum(await this.nodes.askAll<number>('counted'))
    await syncDisks()
    const diskBytes = diskBefore === null ? null : (deviceBytes(directory) ?? 0) - diskBefore
    return { done, requests, producedBytes, systemCalls, contextSwitches, allocatedBytes, diskBytes }
  }

  /** Runs the load, and writes a CPU profile of each node to a file that begins with `prefix`. */
  async profile(seconds: number, prefix: string): Promise<void> {
    await this.nodes.askAll('profile')
    await this.play(seconds)
    for (const [at, profile] of (await this.nodes.askAll('profiled')).entries())
      writeFileSync(`${prefix}-n${at + 1}.cpuprofile`, JSON.stringify(profile))
  }

  async closeIfFull(): Promise<void> {
    if (this.topics.some(({ producedBytes }) => producedBytes > MAX_TOPIC_BYTES)) await this.close()
  }

  /** Disconnects the clients, deletes their topics, and waits until the files are gone. */
  close(): Promise<void> {
    return completeAll(this.topics.splice(0).map((topic) => this.closeTopic(topic)))
  }

  private async closeTopic({ name: topic, load }: Topic): Promise<void> {
    try {
      await this.run('close', { topic }, CLEANUP_MS)
    } finally {
      await this.run('delete', { topic })
    }
    const endMs = Date.now() + CLEANUP_MS + load.partitions * PARTITION_MS
    while (this.hasFilesOf(topic) && Date.now() < endMs) await sleep(100)
  }

  /** Kills a partition's leader, and returns how long the producer goes without an acknowledgement. */
  async failover(): Promise<number> {
    const { bootstrap, nodes } = this.processes
    const topic = `failover-${++MeasuredCluster.topics}`
    await this.nodes.start()
    await this.setIdlePartitions(0)
    await using client = createClient({ bootstrap })
    await client.admin.createTopic({ name: topic, partitions: 1, replicationFactor: 3 })
    const described = async (): Promise<{ leader: number | null; isr: readonly number[] } | undefined> =>
      (await client.admin.describeTopic(topic)).partitions[0]
    // Wait until any previously killed node is back in the ISR.
    for (const endMs = Date.now() + COMMAND_MS; Date.now() < endMs; await sleep(200))
      if ((await described())?.isr.length === Math.min(3, nodes.length)) break
    const writer = await new KafkaJsWriter(bootstrap, topic).start()
    try {
      await progress(writer, 200, COMMAND_MS)
      const leader = this.processes.node((await described())?.leader ?? 0)
      const killedMs = performance.now()
      await leader.kill('SIGKILL')
      await progress(writer, 20, COMMAND_MS)
      return longestGap(writer, killedMs)
    } finally {
      await Promise.race([writer.stop(), sleep(CLEANUP_MS, null, { ref: false })])
    }
  }

  private get topic(): Topic {
    const [topic] = this.topics
    if (topic === undefined) throw new Error('no window was prepared')
    return topic
  }

  private async use(loads: readonly Load[]): Promise<void> {
    if (this.topics[0]?.load === loads[0]) return
    await this.close()
    await this.nodes.start()
    await this.setIdlePartitions(sum(loads.map((load) => load.idlePartitions)))
    await completeAll(loads.map((load) => this.open(load)))
  }

  /**
   * Resizes `IDLE_TOPIC`, which holds the idle partitions. That topic is kept when a load's own topic is replaced,
   * because recreating so many partitions would slow down a measurement.
   */
  private async setIdlePartitions(partitions: number): Promise<void> {
    const previous = this.idlePartitions
    if (partitions === previous) return
    if (previous > 0) await this.run('delete', { topic: IDLE_TOPIC })
    if (partitions > 0) await this.run('create', { topic: IDLE_TOPIC, partitions })
    this.idlePartitions = partitions
    // Wait for the brokers, which create and delete the logs only after the controller has responded.
    await sleep((previous + partitions) * PARTITION_MS)
  }

  private async open(load: Load): Promise<void> {
    // A new Kafka topic does not fsync, so the flush mode has to be applied again.
    if (this.system === 'Kafka' && this.flush === 'durable') this.flush = null
    const { name, producer, consumer, step, partitions, writers, recordBytes, readers } = load
    const topic = `${name}-${++MeasuredCluster.topics}`
    this.topics.push({ name: topic, load, producedBytes: 0 })
    await this.run('create', { topic, partitions })
    const settings = { ...prefixed('producer', producer), ...prefixed('consumer', consumer) }
    const { backlogRecords } = this.tools
    const fields = { topic, step, partitions, writers, recordBytes, readers, backlogRecords, ...settings }
    const fillingMs = step === 'read-backlog' ? Math.ceil(backlogRecords * BACKLOG_RECORD_MS) : 0
    await this.run('connect', fields, COMMAND_MS + partitions * PARTITION_MS + fillingMs)
  }

  private async refill(topic: Topic): Promise<void> {
    const { backlogRecords } = this.tools
    const timeoutMs = COMMAND_MS + Math.ceil(backlogRecords * BACKLOG_RECORD_MS)
    const { producedBytes } = await this.run<Pick<WindowResult, 'producedBytes'>>(
      'refill',
      { topic: topic.name, backlogRecords },
      timeoutMs,
    )
    topic.producedBytes += producedBytes
  }

  private async setFlush(flush: Flush): Promise<void> {
    this.flush = null
    await this.run('flush-after', { records: flush === 'durable' ? 1 : NEVER })
    this.flush = flush
  }

  private async play(seconds: number, topic = this.topic, rate = topic.load.rate): Promise<WindowResult> {
    const milliseconds = Math.round(seconds * 1_000)
    const played = await this.run<WindowResult>(
      'window',
      { topic: topic.name, milliseconds, rate },
      milliseconds + COMMAND_MS,
    )
    topic.producedBytes += played.producedBytes
    this.nodes.throwIfCrashed()
    if (played.done === 0) throw new Error(`nothing was done in ${seconds} s`)
    return played
  }

  private run<T = void>(command: string, fields: Fields, timeoutMs = COMMAND_MS): Promise<T> {
    const all = { topic: '', ...prefixed('client', this.nodes.clientSettings), ...fields }
    return this.tools.java.run<T>(command, all, timeoutMs).catch((error: unknown) => {
      // Report a crashed node instead, which is more informative than the clients' timeout.
      this.nodes.throwIfCrashed()
      throw error
    })
  }

  private hasFilesOf(topic: string): boolean {
    const has = (directory: string): boolean => readdirSync(directory).some((name) => name.startsWith(`${topic}-`))
    return this.processes.nodes.some(({ data }) => has(data))
  }
}

/** The clusters with a given node count. They are reused across deployments, so that Kafka is warmed up only once. */
export class Clusters {
  private readonly byName = new Map<string, MeasuredCluster>()
  private readonly tools: Tools

  constructor(tools: Tools) {
    this.tools = tools
  }

  async get(system: SystemName, setup: Setup): Promise<MeasuredCluster> {
    const name = nameOf({ system, flush: setup.flush })
    const cluster = this.byName.get(name) ?? (await MeasuredCluster.prepare(system, setup, this.tools))
    this.byName.set(name, cluster)
    return cluster
  }

  async stop(): Promise<void> {
    await Promise.all(Array.from(this.byName.values(), (cluster) => cluster.stop()))
    this.byName.clear()
  }
}

/** Like `Promise.all`, but waits for all promises to settle before it throws. */
async function completeAll(works: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(works)
  await Promise.all(works)
}

function prefixed(prefix: string, settings: Fields): Fields {
  return Object.fromEntries(Object.entries(settings).map(([key, value]) => [`${prefix}.${key}`, value]))
}
