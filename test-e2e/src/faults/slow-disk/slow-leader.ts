import { closeSync, constants, openSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import { Throttle, whyNoThrottle } from '@millrace/chaos'
import { readBack } from '../../harness/cluster/clients/read-back.ts'
import { Wire } from '../../harness/cluster/clients/wire.ts'
import { compare, KafkaJsWriter, longestGap, progress } from '../../harness/cluster/clients/writers.ts'
import { ClusterView } from '../../harness/cluster/cluster-view.ts'
import { MountedDisk, whyNoDisk } from '../../harness/cluster/disk/mounted-disk.ts'
import { median } from '../../harness/report/statistics.ts'
import { prepareCluster } from '../../harness/cluster/local-cluster.ts'

const TOPIC = 'slow'
/** The node whose disk becomes slow. */
export const LEADER = 1
const TIMEOUT_MS = 90_000

export interface DiskFault {
  /** The disk's write limit. 0 makes the disk hang. */
  readonly writesPerSecond: number
  readonly seconds: number
}

/** What clients observed during the disk fault. */
export interface Observation {
  /** The number of records acknowledged, sent one at a time with `acks=all`. */
  readonly acknowledged: number
  readonly longestGapMs: number
  /** The node's response times for metadata requests, which need no disk. */
  readonly answersMs: readonly number[]
  /** The successive leaders that another node reported. */
  readonly leaders: readonly number[]
}

export const whyNoSlowDisk = (): string | null => whyNoDisk() ?? whyNoThrottle()

/**
 * Three nodes, a producer and one partition. The node that leads the partition has a separate disk, which also holds
 * that node's metadata log.
 */
export class SlowLeader {
  private readonly cluster: Cluster
  private readonly disk: MountedDisk
  private readonly view: ClusterView
  private readonly node: ProcessNode
  private readonly writer: KafkaJsWriter
  private throttle: Throttle | null = null

  private constructor(cluster: Cluster, disk: MountedDisk) {
    this.cluster = cluster
    this.disk = disk
    this.view = new ClusterView(cluster)
    this.view.silent.add(LEADER)
    this.node = cluster.node(LEADER)
    // Bootstrap from the healthy nodes. kafkajs refreshes metadata only over existing connections, so it must not be
    // connected to the slow node alone.
    this.writer = new KafkaJsWriter(cluster.bootstrap.slice(1), TOPIC, 500)
  }

  /** Prepares the cluster. Call `start` next, and always call `stop`. */
  static async prepare(): Promise<SlowLeader> {
    return new SlowLeader(await prepareCluster(3, ['auto.demotion.enable=false']), new MountedDisk(400))
  }

  async start(): Promise<void> {
    const { node, disk, view } = this
    const config = readFileSync(node.configFile, 'utf8')
    writeFileSync(node.configFile, config.replace(/^log\.dirs=.*$/m, `log.dirs=${join(disk.directory, 'data')}`))
    await this.cluster.startAll()
    this.throttle = new Throttle(node.pid, disk.directory)
    await view.createTopic(TOPIC, [[LEADER, 2, 3]], { 'min.insync.replicas': '2' })
    await view.inSync(TOPIC, 3)
    await progress(await this.writer.start(), 100, TIMEOUT_MS)
  }

  /** The median time of a synced write of 4 KiB to the disk. */
  writeMs(): number {
    const path = join(this.disk.directory, 'probe')
    const fd = openSync(path, constants.O_CREAT | constants.O_WRONLY | constants.O_DSYNC)
    const times = Array.from({ length: 200 }, () => {
      const since = performance.now()
      writeSync(fd, Buffer.alloc(4096), 0, 4096, 0)
      return performance.now() - since
    })
    closeSync(fd)
    rmSync(path)
    return median(times)
  }

  async suffer({ writesPerSecond, seconds }: DiskFault): Promise<Observation> {
    const { writer } = this
    const throttle = this.throttle as Throttle
    const wire = await Wire.open(this.node.port)
    if (writesPerSecond === 0) throttle.hang()
    else throttle.slow(writesPerSecond)
    const since = performance.now()
    const until = since + seconds * 1000
    const answers = answerTimes(wire, until)
    const leaders = await this.leadersUntil(until)
    throttle.lift()
    const answersMs = await answers
    wire.close()
    await progress(writer, 100, TIMEOUT_MS)
    return {
      acknowledged: writer.times.filter((time) => time >= since && time < until).length,
      longestGapMs: longestGap(writer, since),
      answersMs,
      leaders,
    }
  }

  /**
   * Stops the producer once all replicas are in sync. Returns the number of acknowledged records, and lists any that
   * cannot be read.
   */
  async check(): Promise<{ readonly acknowledged: number; readonly lost: readonly string[] }> {
    const { acknowledged, prefix } = this.writer
    await this.view.inSync(TOPIC, 3, TIMEOUT_MS)
    await this.writer.stop()
    const { values } = await readBack(this.cluster.bootstrap, TOPIC, 0)
    return { acknowledged: acknowledged.length, lost: compare(acknowledged, values, prefix).lost }
  }

  async stop(): Promise<void> {
    this.throttle?.lift()
    await Promise.race([this.writer.stop(), sleep(5_000)])
    await this.cluster.close()
    this.throttle?.remove()
    this.throttle = null
    this.disk.remove()
  }

  private async leadersUntil(until: number): Promise<number[]> {
    const leaders: number[] = []
    for (; performance.now() < until; await sleep(100)) {
      const { leader } = await this.view.partition(TOPIC).catch(() => ({ leader: -1 }))
      if (leader >= 0 && leader !== leaders.at(-1)) leaders.push(leader)
    }
    return leaders
  }
}

/** Measures response times until `until`. A request that gets no response counts as taking all the remaining time. */
async function answerTimes(wire: Wire, until: number): Promise<number[]> {
  const times: number[] = []
  for (; performance.now() < until; await sleep(10)) {
    const since = performance.now()
    const answered = await wire.metadata([TOPIC]).then(Boolean, () => false)
    times.push(answered ? performance.now() - since : until - since)
    if (!answered) break
  }
  return times
}
