// Kills queue workers and brokers while jobs are processed. Checks that every job is done, and that none is redelivered
// after its acknowledgement was confirmed.
// Takes six minutes.
import { join } from 'node:path'
import { until } from '../../harness/cluster/cluster-view.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { faultProgram } from '../../harness/trial/fault-program.ts'
import { Load } from '../../harness/trial/load.ts'
import { randomFaults } from '../../harness/trial/schedules.ts'
import type { Row, Stage } from '../../harness/trial/stage.ts'
import { nodeCommand } from '../../harness/trial/worker-process.ts'
import type { Entry, WorkerOptions } from './worker-program.ts'

const USAGE = `npm run e2e -- queue [--jobs 100000] [--workers 50] [--processes 5] [--partitions 3] [--seconds 300]

The jobs are written at a constant rate. Each worker has a client of its own, and does one job at a time; the workers are spread over the processes.
Meanwhile these processes and the three brokers are killed or paused.`

/** A short lock duration, so that a paused worker's jobs are redelivered quickly. */
const LOCK_MS = 6_000
const SETTINGS = [
  ...FEW_INTERNAL_PARTITIONS,
  `group.share.record.lock.duration.ms=${LOCK_MS}`,
  `group.share.session.timeout.ms=${LOCK_MS}`,
  'group.share.heartbeat.interval.ms=1000',
  // Raise the delivery limit, because each kill uses up one delivery attempt of the jobs in progress.
  'group.share.delivery.count.limit=10',
]
const QUEUE = { group: 'workers', topic: 'jobs', lockMs: LOCK_MS }
/** How long the workers may need to start, and to do the remaining jobs after the last fault. */
const FINISH_MS = 180_000

const cli = faultProgram(USAGE, { jobs: '100000', workers: '50', processes: '5', partitions: '3', seconds: '300' })
const [count, partitions, seconds] = [cli.whole('jobs', 1), cli.whole('partitions', 1), cli.whole('seconds', 1)]
const workers = Array.from({ length: cli.whole('workers', 1) }, (_, at) => at + 1)
const processes = Math.min(workers.length, cli.whole('processes', 1))

/**
 * A job may be repeated until its acknowledgement is confirmed. It stays unconfirmed if the response was lost or the
 * worker was killed first.
 */
function checkJobs(stage: Stage, load: Load): Row {
  const entries = stage.workers.flatMap((worker) => worker.journal() as Entry[]).toSorted((a, b) => a.atUs - b.atUs)
  const done = entries.filter(({ event }) => event === 'done')
  const { lost, doubled } = load.compare(done.map(({ job = -1 }) => job))
  const confirmed = new Map<string, Entry>()
  const late: string[] = []
  for (const entry of entries) {
    const { event, position, worker, atUs } = entry
    const first = confirmed.get(position)
    if (first === undefined && event === 'confirmed') confirmed.set(position, entry)
    if (first !== undefined && event !== 'done')
      late.push(
        `${position} ${event} at worker ${worker}, ${(atUs - first.atUs) / 1_000} ms after worker ${first.worker}`,
      )
  }
  stage.report({ 'never-done': lost, 'done-after-confirmation': late, 'write-failed': load.failures })
  return {
    written: load.acknowledged.length,
    done: done.length - doubled.length,
    confirmed: confirmed.size,
    repeated: doubled.length,
    activeWorkers: new Set(done.map(({ worker }) => worker)).size,
  }
}

await cli.finish(async (stage) => {
  const { cluster, client } = await stage.open(prepareCluster(3, SETTINGS))
  const { groups } = client.admin
  const { group, topic } = QUEUE
  await client.admin.createTopic({
    name: topic,
    partitions,
    replicationFactor: 3,
    configs: { 'min.insync.replicas': '2' },
  })
  for (const own of Map.groupBy(workers, (worker) => worker % processes).values()) {
    const options: WorkerOptions = { ...QUEUE, bootstrap: cluster.bootstrap, workers: own }
    const command = nodeCommand(join(import.meta.dirname, 'worker-program.ts'), JSON.stringify(options))
    await stage.startWorker(command, { pausesItself: true })
  }
  await until(
    'all workers',
    FINISH_MS,
    async () => (await groups.describe([group]))[0]?.members.length === workers.length,
  )
  const producer = client.producer()
  const load = new Load(stage, { rate: count / seconds, count }, (job) =>
    producer.send({ topic, partition: job % partitions, value: String(job) }),
  )
  return {
    progress: () => stage.workers.reduce((entries, worker) => entries + worker.journal().length, 0),
    schedule: randomFaults(stage.draw, { workers: processes, sessionMs: LOCK_MS }),
    durationMs: seconds * 1_000,
    async check() {
      await load.ended.then(() => load.stop())
      const finishing = until('the last jobs', FINISH_MS, async () => (await groups.lag(group)).total === 0, 500)
      await stage.attempt('unfinished', finishing)
      await Promise.all(stage.workers.map((worker) => worker.kill()))
      return checkJobs(stage, load)
    },
  }
})
