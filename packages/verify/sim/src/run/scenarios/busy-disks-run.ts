import { Violation } from '@millrace/history-checker'
import { SimClock } from '@millrace/sim-world'
import { FOLLOWER, LEADER, type NeighborDeps, PREPARE } from '../../workload/busy-disks/neighbors.ts'
import { type BusyDisksPlan, MIB, type Neighbor } from '../../workload/busy-disks/plan.ts'
import { ClientProcess } from '../../workload/programs/client-process.ts'
import { whyNotConverged } from '../checks/convergence.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'

const S = 1_000_000
const SMALL_TOPIC = 'small'
const SEND_INTERVAL_MS = 10
const REPLAY_OFFSET_MS = 100
/** The links have 10 Gbit/s, so that the disks are the bottleneck. */
const FAST_LINKS = { delayMinUs: 50, delayMeanUs: 100, bytesPerUs: 1_250 }
/**
 * The p99 latency limit for the low-volume producer: the disk's transfer time for `bytes`, plus `roundTrips` times the
 * disk's latency.
 */
const ALLOWED_LATENCY = { bytes: 4 * MIB, roundTrips: 6 }
/**
 * The time limit for each competing job, expressed as the time that the disk needs for this many bytes and round trips.
 * The limit is sized for compaction, which transfers 85 MiB and gets only a fifth of the bandwidth while a consumer
 * replays a topic.
 */
const ALLOWED_DURATION = { bytes: 384 * MIB, roundTrips: 200 }

/**
 * Runs a small, steady producer while other jobs ("neighbors") saturate the same disks. The producer's latency must
 * stay low. Every job must also finish, even if a consumer replays a topic the whole time.
 */
export class BusyDisksRun implements ScenarioRun {
  private readonly plan: BusyDisksPlan
  private readonly deps: ScenarioDeps
  private readonly process: ClientProcess
  private readonly jobs = new Map<Neighbor, () => Promise<unknown>>()
  private readonly sends: { readonly atUs: number; tookUs: number }[] = []

  constructor(plan: BusyDisksPlan, deps: ScenarioDeps) {
    this.plan = plan
    this.deps = deps
    this.process = new ClientProcess({
      env: deps,
      bootstrap: [{ host: deps.cluster.node(LEADER).machine.host, port: 9092 }],
      epochMs: new SimClock({ nowUs: 0 }).wallMs(),
      host: 'programs',
      name: 'programs',
      errorsPer1000: () => 0,
      trace: (line) => deps.trace.add('programs', line),
      connecting: () => undefined,
    })
  }

  get counts(): { readonly acked: number } {
    return { acked: this.sends.filter(({ tookUs }) => tookUs !== Infinity).length }
  }

  async run(): Promise<void> {
    const { plan, process, jobs } = this
    const { driver, cluster, schedule } = this.deps
    await driver.waitUntil('liveness', () => whyNotConverged(cluster.nodes, []))
    await driver.until('liveness', (done) => void process.run(() => this.prepare()).then(done))
    const fromUs = schedule.nowUs
    for (const [neighbor, job] of jobs) void process.run(() => this.work(neighbor, job))
    const unfinished = (): string | null => (jobs.size === 0 ? null : `not finished: ${[...jobs.keys()].join(', ')}`)
    await driver.waitUntil('no-job-starves', unfinished, plan.neighbors.length * this.diskTimeUs(ALLOWED_DURATION))
    // Measure a little longer, because flushing the jobs' dirty pages must not delay the producer either.
    const toUs = schedule.nowUs + S / 2
    await driver.drive(toUs + S / 2)
    this.checkLatency(fromUs, toUs)
    process.kill()
  }

  private async prepare(): Promise<void> {
    const { plan, process } = this
    // Use two partitions, so that a broker with two log directories has a partition in each.
    const assignments = [0, 1].map(() => [LEADER, FOLLOWER])
    const client = process.client()
    await client.admin.createTopic({ name: SMALL_TOPIC, assignments })
    for (const neighbor of plan.neighbors) this.jobs.set(neighbor, await PREPARE[neighbor](this.neighborDeps()))
    // Wait for a checkpoint to flush the prepared topics to disk.
    await process.sleep(12_000)
    const { cluster, network, schedule } = this.deps
    network.faults = { ...network.faults, ...FAST_LINKS }
    for (const { machine } of cluster.nodes)
      for (const path of ['/data', '/more']) machine.storage.setSpeed(plan.speed, path)
    const producer = client.producer({ lingerMs: 0 })
    process.every(SEND_INTERVAL_MS, () => {
      const send = { atUs: schedule.nowUs, tookUs: Infinity }
      const partition = this.sends.push(send) % assignments.length
      void producer
        .send({ topic: SMALL_TOPIC, partition, value: 'x' })
        .then(() => (send.tookUs = schedule.nowUs - send.atUs))
    })
    await process.sleep(1_000)
  }

  private neighborDeps(): NeighborDeps {
    const { plan, process } = this
    const { running, machine } = this.deps.cluster.node(LEADER)
    return {
      plan,
      client: process.client(),
      storage: machine.storage,
      replica: (name) => [...(running?.broker?.inspection.replicas() ?? [])].find(({ topic }) => topic === name),
      until: async (isTrue) => {
        while (!isTrue()) await process.sleep(SEND_INTERVAL_MS)
      },
    }
  }

  private async work(neighbor: Neighbor, job: () => Promise<unknown>): Promise<void> {
    const { schedule, trace } = this.deps
    const beganUs = schedule.nowUs
    await job()
    this.jobs.delete(neighbor)
    trace.add('programs', `${neighbor} took ${Math.round((schedule.nowUs - beganUs) / 1_000)} ms`)
    if (neighbor !== 'replay') return
    // Run two staggered replay loops, so that there is no idle gap in which the other jobs could catch up.
    const repeat = async (): Promise<void> => {
      while (this.jobs.size > 0) await job()
    }
    await Promise.all([repeat(), this.process.sleep(REPLAY_OFFSET_MS).then(repeat)])
  }

  private checkLatency(fromUs: number, toUs: number): void {
    const sends = this.sends.filter(({ atUs }) => atUs >= fromUs && atUs < toUs).sort((a, b) => b.tookUs - a.tookUs)
    const { tookUs, atUs } = sends[Math.ceil(sends.length / 100)] ?? { tookUs: Infinity, atUs: fromUs }
    const allowedUs = this.diskTimeUs(ALLOWED_LATENCY)
    const result = `the p99 of ${sends.length} small sends is ${tookUs / 1_000} ms (sent at ${atUs / S} s); ${allowedUs / 1_000} ms are allowed`
    if (tookUs > allowedUs) throw new Violation('small-producer-is-fast', result)
    this.deps.trace.add('programs', result)
  }

  private diskTimeUs({ bytes, roundTrips }: typeof ALLOWED_LATENCY): number {
    const { bytesPerSecond, latencyUs } = this.plan.speed
    return Math.ceil((1_000 * bytes) / bytesPerSecond) * 1_000 + roundTrips * latencyUs
  }
}
