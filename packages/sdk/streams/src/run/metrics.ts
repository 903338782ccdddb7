import { estimateRecords, Exposition, type MetricSample, restoreCount } from '@millrace/base'
import type { Client } from '@millrace/client'
import { finite } from '../task/event-time.ts'
import type { Standby } from './state/standby.ts'
import type { TaskRunner, TaskStatus } from './tasks/task-runner.ts'

/** The progress of a task in one input partition. */
export interface InputMetrics {
  readonly topic: string
  readonly partition: number
  /** The consumer lag in records; null if the cluster does not respond. */
  readonly lag: number | null
  /** The watermark, in milliseconds since 1970; null before the first record. */
  readonly eventTime: number | null
}

export interface TaskMetrics extends Omit<TaskStatus, 'error'> {
  /** Records that this worker has processed since it started the task. */
  readonly records: number
  readonly commits: number
  /** Records that could not be processed, and were skipped or written to the dead letter topic. */
  readonly failedRecords: number
  readonly inputs: readonly InputMetrics[]
  /** The records that the steps have dropped, such as `late` ones. */
  readonly dropped: readonly { readonly step: string; readonly reason: string; readonly records: number }[]
  /** The approximate size of the state on disk. */
  readonly stores: readonly { readonly store: string; readonly bytes: number }[]
}

/** What `worker.metrics()` returns. */
export interface StreamsMetrics {
  readonly application: string
  readonly tasks: readonly TaskMetrics[]
  /** The standby replicas on this worker, and how many records each lags behind. */
  readonly standbys: readonly { readonly id: string; readonly recordsToRestore: number }[]
}

/** The request timeout for metrics. It is short, so that a scrape does not hang while the cluster is unavailable. */
const TIMEOUT_MS = 2_000

export async function workerMetrics(
  { client, application }: { readonly client: Client; readonly application: string },
  runners: readonly TaskRunner[],
  standbys: readonly Standby[],
): Promise<StreamsMetrics> {
  const positions = runners.flatMap(({ running }) => running?.loop.positions ?? [])
  const partitions = positions.map(({ topic, partition }) => ({ topic, partition }))
  const ends = await client.admin
    .partitionOffsets(partitions, 'last-stable', { timeoutMs: TIMEOUT_MS })
    .catch(() => partitions.map(() => null))
  const endOf = new Map(partitions.map(({ topic, partition }, at) => [`${topic}/${partition}`, ends[at] ?? null]))
  return {
    application,
    tasks: await Promise.all(runners.map((runner) => taskMetrics(client, runner, endOf))),
    standbys: standbys.map(({ id, recordsToRestore }) => ({ id, recordsToRestore })),
  }
}

async function taskMetrics(
  client: Client,
  { status: { id, state: phase, recordsToRestore }, running, subTopology }: TaskRunner,
  endOf: ReadonlyMap<string, number | null>,
): Promise<TaskMetrics> {
  const status = { id, state: phase, recordsToRestore }
  if (running === null)
    return { ...status, records: 0, commits: 0, failedRecords: 0, inputs: [], dropped: [], stores: [] }
  const { loop, state } = running
  const names = subTopology.stores.map(({ name }) => name)
  // Ignore errors, because reading the sizes fails if the task is stopping.
  const sizes = await state.sizes(names).catch(() => [])
  return {
    ...status,
    ...loop.counts,
    inputs: loop.positions.map(({ topic, partition, offset, eventTime }) => {
      const end = endOf.get(`${topic}/${partition}`) ?? null
      const restores = restoreCount(client.cachedMetadata(topic))
      const lag = end === null ? null : estimateRecords([{ start: offset, end, restores }])
      return { topic, partition, lag, eventTime: finite(eventTime) }
    }),
    dropped: Object.entries(loop.stepCounts).flatMap(([step, counts]) =>
      Object.entries(counts).map(([reason, records]) => ({ step, reason, records })),
    ),
    stores: sizes.map((bytes, at) => ({ store: names[at] ?? '', bytes })),
  }
}

/** The metrics in the text format of Prometheus. */
export function metricsAsText({ application, tasks, standbys }: StreamsMetrics): string {
  const metrics = new Exposition()
  const add = (name: string, help: string, samples: readonly MetricSample[]): void => {
    const labelled = samples.map(([labels, value]): MetricSample => [{ application, ...labels }, value])
    metrics.addAll(`millrace_streams_${name}`, help, labelled)
  }
  const ofTasks = (name: string, help: string, samples: (task: TaskMetrics) => MetricSample[]): void => {
    const labelled = (task: TaskMetrics) =>
      samples(task).map(([labels, value]): MetricSample => [{ task: task.id, ...labels }, value])
    add(name, help, tasks.flatMap(labelled))
  }
  const perTask = (name: string, help: string, value: (task: TaskMetrics) => number): void =>
    ofTasks(name, help, (task) => [[{}, value(task)]])
  const perInput = (name: string, help: string, value: (input: InputMetrics) => number | null): void =>
    ofTasks(name, help, ({ inputs }) =>
      inputs.map((input) => [{ topic: input.topic, partition: input.partition }, value(input)]),
    )
  add('tasks', 'Tasks assigned to this worker.', [[{}, tasks.length]])
  perTask('task_running', 'Whether the task is running.', ({ state }) => (state === 'running' ? 1 : 0))
  perTask('task_records_total', 'Records that the task has processed.', ({ records }) => records)
  perTask('task_commits_total', 'Commits of the task.', ({ commits }) => commits)
  perTask('task_failed_records_total', 'Records that could not be processed.', ({ failedRecords }) => failedRecords)
  perTask('task_restore_records', 'Changelog records to restore before the task runs.', (task) => task.recordsToRestore)
  perInput('input_lag_records', 'Consumer lag of the input, in records.', ({ lag }) => lag)
  perInput('input_event_time_seconds', 'Watermark of the input.', ({ eventTime }) =>
    eventTime === null ? null : eventTime / 1000,
  )
  ofTasks('step_dropped_records_total', 'Records that a step has dropped.', ({ dropped }) =>
    dropped.map(({ step, reason, records }) => [{ step, reason }, records]),
  )
  ofTasks('store_bytes', 'Size of the state on disk.', ({ stores }) =>
    stores.map(({ store, bytes }) => [{ store }, bytes]),
  )
  add(
    'standby_lag_records',
    'Changelog records that a standby replica lags behind.',
    standbys.map(({ id, recordsToRestore }) => [{ task: id }, recordsToRestore]),
  )
  return [...metrics.texts()].join('')
}
