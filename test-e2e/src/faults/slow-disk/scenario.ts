import { closeSync, constants, openSync, rmSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { createEnvironment, type ProcessNode, Throttle } from '@millrace/chaos'
import { KafkaJsWriter, longestGap, progress } from '../../harness/cluster/clients/writers.ts'
import { ClusterView, withWire } from '../../harness/cluster/cluster-view.ts'
import { MILLRACE } from '../../harness/cluster/node-program.ts'
import { highest, median } from '../../harness/report/statistics.ts'
import type { Scenario } from '../../harness/trial/scenario.ts'
import { custom } from '../../harness/trial/schedules.ts'
import type { Row } from '../../harness/trial/stage.ts'
import { checkWriter } from '../failover/check-writer.ts'

const TOPIC = 'slow'
const TIMEOUT_MS = 90_000

export interface DiskFault {
  /** Returns the disk's write limit, given the time of a healthy write. 0 makes the disk hang. */
  writesPerSecond(writeMs: number): number
  readonly seconds: number
}

/** Throttles the disk of node 1, which leads the only partition. The disk also holds that node's metadata log. */
export function slowDisk(...faults: readonly DiskFault[]): Scenario {
  return async (stage) => {
    const overrides = ['auto.demotion.enable=false']
    const { cluster } = await stage.open(
      createEnvironment({ kind: 'namespaces', nodes: 3, program: MILLRACE, overrides }),
    )
    const [node, view] = [cluster.node(1), new ClusterView(cluster)]
    view.silent.add(node.id)
    await view.createTopic(TOPIC, [[node.id, 2, 3]], { 'min.insync.replicas': '2' })
    const throttle = stage.cleanup.adopt(new Throttle(node.pid, node.data), (own) => own.remove())
    // Bootstrap from the healthy nodes. kafkajs refreshes metadata only over existing connections, so it must not be
    // connected to the slow node alone.
    const writer = await new KafkaJsWriter(cluster.bootstrap.slice(1), TOPIC, 500).start()
    const rows: Row[] = []

    /** Resolves with whether the writer noticed the fault. */
    async function suffer({ seconds, ...fault }: DiskFault): Promise<boolean> {
      const writeMs = measureWrite(join(node.data, '..', 'probe'))
      const writesPerSecond = fault.writesPerSecond(writeMs)
      if (writesPerSecond === 0) throttle.hang()
      else throttle.slow(writesPerSecond)
      const sinceMs = performance.now()
      const untilMs = sinceMs + seconds * 1000
      const leading = leadersUntil(view, untilMs).finally(() => throttle.lift())
      const [leaders, responsesMs] = await Promise.all([leading, responseTimes(node, untilMs)])
      await stage.attempt('no-progress', progress(writer, 100, TIMEOUT_MS))
      const longestGapMs = Math.round(longestGap(writer, sinceMs))
      rows.push({
        writeMs: writeMs.toFixed(2),
        writesPerSecond,
        acknowledged: writer.times.filter((time) => time >= sinceMs && time < untilMs).length,
        longestGapMs,
        responses: responsesMs.length,
        medianResponseMs: median(responsesMs).toFixed(1),
        slowestResponseMs: Math.round(highest(responsesMs)),
        leaders: leaders.join(', then '),
      })
      return longestGapMs > 2 * writeMs
    }

    return {
      progress: () => writer.acknowledged.length,
      beforeFault: () => progress(writer, 100, TIMEOUT_MS),
      schedule: faults.map((fault) => custom('the disk of the leader is throttled', () => suffer(fault))),
      check: () => (stage.table('faults', rows), checkWriter(stage, writer, TOPIC)),
    }
  }
}

/** Returns the median time of a synced write of 4 KiB. */
function measureWrite(path: string): number {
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

/** Returns the successive leaders that another node reports. */
async function leadersUntil(view: ClusterView, untilMs: number): Promise<number[]> {
  const leaders: number[] = []
  for (; performance.now() < untilMs; await sleep(100)) {
    const { leader } = await view.partition(TOPIC).catch(() => ({ leader: -1 }))
    if (leader >= 0 && leader !== leaders.at(-1)) leaders.push(leader)
  }
  return leaders
}

/** Times metadata requests, which need no disk. One that gets no response counts as taking all the remaining time. */
function responseTimes({ port, host }: ProcessNode, untilMs: number): Promise<number[]> {
  return withWire(
    port,
    async (wire) => {
      const times: number[] = []
      for (let hasResponded = true; hasResponded && performance.now() < untilMs; await sleep(10)) {
        const sinceMs = performance.now()
        hasResponded = await wire.metadata([TOPIC]).then(Boolean, () => false)
        times.push((hasResponded ? performance.now() : untilMs) - sinceMs)
      }
      return times
    },
    host,
  )
}
