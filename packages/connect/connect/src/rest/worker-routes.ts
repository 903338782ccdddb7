import { addBuildInfo, COMMIT, Exposition, VERSION } from '@millrace/base'
import type { TaskRunner } from '../worker/task-runner.ts'
import type { RouteDeps } from './route-deps.ts'
import type { RestWorker } from './rest-worker.ts'

/** The Kafka Connect version that this API is compatible with. Tools check it. */
const API_VERSION = '4.3.1'

const HEALTHY = { status: 'healthy', message: 'Worker is ready.' }
/** The response to a failed health probe. It omits the error, because probes are not authenticated. */
const UNHEALTHY = {
  status: 'unhealthy',
  message: 'Worker has failed and runs no tasks. Check its log, and restart it.',
}

/** Adds the routes for the worker's version, health and metrics. */
export function addWorkerRoutes({ server, worker }: RouteDeps): void {
  server.get('/', async () => {
    const { clusterId } = await worker.client.admin.describeCluster()
    return { version: API_VERSION, commit: `millrace-${VERSION}+${COMMIT}`, kafka_cluster_id: clusterId }
  })
  server.get('/health', async (_, reply) => (worker.hasFailed ? reply.code(500).send(UNHEALTHY) : HEALTHY))
  server.get('/metrics', async (_, reply) => reply.type('text/plain; version=0.0.4').send(workerMetrics(worker)))
}

/** The metrics of a worker for Prometheus. */
function workerMetrics({ assignments, budget }: RestWorker): string {
  const { tasks } = assignments
  const metrics = new Exposition()
  const ofTasks = (name: string, help: string, value: (runner: TaskRunner) => number): void =>
    metrics.addAll(
      name,
      help,
      tasks.map(({ connector, task, runner }) => [{ connector, task }, value(runner)]),
    )
  metrics.addAll('millrace_connect_tasks', 'Tasks of this worker.', [[{}, tasks.length]])
  metrics.addAll('millrace_connect_leader', 'Whether this worker is the leader.', [[{}, assignments.isLeader ? 1 : 0]])
  metrics.addAll('millrace_connect_memory_used_bytes', 'Bytes of in-flight source records.', [[{}, budget.usedBytes]])
  metrics.addAll('millrace_connect_memory_limit_bytes', 'The setting memory.bytes.', [[{}, budget.limit]])
  ofTasks('millrace_connect_task_running', 'Whether the task is running.', (runner) =>
    runner.state === 'RUNNING' ? 1 : 0,
  )
  ofTasks(
    'millrace_connect_task_records_total',
    'Records written to topics, or stored by the connector.',
    (runner) => runner.counts.records,
  )
  ofTasks('millrace_connect_task_record_errors_total', 'Records that failed.', (runner) => runner.counts.failed)
  ofTasks(
    'millrace_connect_task_records_skipped_total',
    'Records that were skipped because of errors.',
    (runner) => runner.counts.skipped,
  )
  ofTasks('millrace_connect_task_failures_total', 'Failures of the task.', (runner) => runner.failures)
  const own = tasks.flatMap(({ connector, task, runner }) =>
    Array.from(runner.gauges, ([name, value]) => [{ connector, task, name }, value] as const),
  )
  metrics.addAll('millrace_connect_task_gauge', 'Connector-specific gauges.', own)
  addBuildInfo(metrics)
  return [...metrics.texts()].join('')
}
