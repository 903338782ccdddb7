import { type Exposition, gauge, type MetricFamily } from '@millrace/base'
import type { WaitingRetries } from '@millrace/client/internal'
import type { ScheduleStatus, TopicScheduler } from './topic-scheduler.ts'

/** The schedules of a node, or of `millrace scheduler`. */
interface Schedules {
  /** The schedules for which this process is responsible. Standbys report none, so that nothing is counted twice. */
  readonly reported: readonly ScheduleStatus[]
  /** All schedulers of this process, including standbys. */
  readonly running: readonly TopicScheduler[]
  /** The topics for which this process refuses to deliver. */
  readonly refused?: readonly string[]
}

const PREFIX = 'millrace_scheduler_'

function counter(name: string, help: string): MetricFamily {
  return {
    name: `${PREFIX}${name}_total`,
    type: 'counter',
    help: `${help}, since the scheduler started.`,
    labels: ['topic'],
  }
}

const METRICS = {
  loaded: gauge(`${PREFIX}loaded`, ['topic'], '1 if the scheduler has read the schedule of a topic, and serves it.'),
  waiting: gauge(`${PREFIX}waiting_records`, ['topic'], 'Number of scheduled records that are not delivered yet.'),
  overdue: gauge(`${PREFIX}overdue_seconds`, ['topic'], 'Time for which the first waiting record has been due.'),
  delivered: counter('delivered_records', 'Scheduled records that were delivered'),
  deadLetters: counter('dead_letters', 'Scheduled records that their target has rejected'),
  indexBytes: gauge(`${PREFIX}index_bytes`, [], 'Memory for the waiting records of all schedules in this process.'),
  retries: gauge('millrace_retries_waiting_records', ['group'], 'Number of failed records that wait for a retry.'),
  outage: gauge('millrace_retries_outage', ['group'], '1 if retries wait because consecutive records have failed.'),
  lastFailure: gauge(
    'millrace_retries_last_failure_timestamp_seconds',
    ['group', 'error'],
    'Time of the last failure that was scheduled for a retry, with the name of its error.',
  ),
}

/** Adds the metrics of scheduled records and delayed retries. */
export function addSchedulerMetrics(into: Exposition, { reported, running, refused = [] }: Schedules): void {
  for (const topic of refused) into.add(METRICS.loaded, [topic], 0)
  for (const { topic, isLoaded, waiting, overdueMs, delivered, deadLetters, retries } of reported) {
    into.add(METRICS.loaded, [topic], isLoaded ? 1 : 0)
    into.add(METRICS.delivered, [topic], delivered)
    into.add(METRICS.deadLetters, [topic], deadLetters)
    if (!isLoaded) continue
    into.add(METRICS.waiting, [topic], waiting)
    into.add(METRICS.overdue, [topic], (overdueMs ?? 0) / 1000)
    if (retries !== null) addRetries(into, retries)
  }
  const indexBytes = running.reduce((sum, scheduler) => sum + scheduler.status().indexBytes, 0)
  if (running.length > 0) into.add(METRICS.indexBytes, [], indexBytes)
}

function addRetries(into: Exposition, { group, waiting, isOutage, last }: WaitingRetries): void {
  into.add(METRICS.retries, [group], waiting)
  into.add(METRICS.outage, [group], isOutage ? 1 : 0)
  if (last !== null) into.add(METRICS.lastFailure, [group, last.error ?? ''], last.atMs / 1000)
}
