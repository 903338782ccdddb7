import type { HealthSample } from '@millrace/client/internal'
import type { TaskRunner } from './tasks/task-runner.ts'

/** Samples the health of a worker's tasks. A task that retries is waiting for a server, so a restart would not help. */
export function sampleTasks(runners: readonly TaskRunner[]): HealthSample {
  const waiting = runners.map(({ status }) => status).filter(({ state }) => state !== 'running')
  const failed = waiting.find(({ state, error }) => state === 'starting' && error !== null)
  return {
    notReady: waiting[0] === undefined ? null : `task ${waiting[0].id} is ${waiting[0].state}`,
    outage: failed === undefined ? null : `task ${failed.id}: ${failed.error?.message}`,
    pending: runners.flatMap(({ status: { id, recordsToRestore }, running }) => {
      const work = recordsToRestore > 0 ? `${recordsToRestore} records to restore` : running?.loop.work
      return work ? `task ${id} (${work})` : []
    }),
  }
}
