import { errorMessage, MillraceError, scheduleTargetProblem, topicNameProblem, COMMIT, VERSION } from '@millrace/base'
import type { Acl, Client } from '@millrace/client'
import { PROCESS_CLOCK } from '@millrace/client/internal'
import { listAcls } from '@millrace/http-auth'
import { processLogger } from '@millrace/runtime/logger'
import { StandaloneScheduler } from '@millrace/scheduler'
import { commandProcess } from '../../command-process.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { parseListener, waitForClusterId } from '../../serving/beside-cluster.ts'
import { serveMetrics } from '../../serving/metrics-server.ts'
import { onShutdownSignal } from '../../signals.ts'

/** Delivers scheduled records on Apache Kafka until a signal stops it. */
export async function runScheduler(
  patterns: readonly string[],
  options: ClusterOptions & { readonly listener?: string },
): Promise<void> {
  patterns.forEach(checkPattern)
  const { stdout } = commandProcess()
  const log = processLogger({ pretty: options.json !== true, write: (line) => void stdout.write(line) })
  let scheduler: StandaloneScheduler | null = null
  const address = options.listener === undefined ? null : parseListener(options.listener, '0.0.0.0:8080')
  using server = address && (await serveMetrics(address, (into) => scheduler?.metrics(into)))
  if (server !== null) log.info({ url: `${server.url}/metrics` }, 'serving metrics')
  const stopped = new Promise<null>((resolve) =>
    onShutdownSignal((signal) => {
      log.info({ signal }, 'scheduler stopping')
      resolve(null)
    }),
  )
  const run = async (client: Client): Promise<void> => {
    const cluster = await Promise.race([stopped, waitForClusterId(client, log)])
    if (cluster === null) return
    log.info({ cluster, topics: patterns.join(), version: VERSION, commit: COMMIT }, 'scheduler starting')
    const deps = { client, clock: PROCESS_CLOCK, log, readAcls: () => readAcls(client) }
    scheduler = new StandaloneScheduler(deps, patterns)
    void stopped.then(() => scheduler?.stop())
    await scheduler.run()
  }
  await withClient(options, run, { outlivesReader: true, clientId: 'millrace-scheduler' })
}

function checkPattern(pattern: string): void {
  const problem = pattern.endsWith('*') ? topicNameProblem(`${pattern.slice(0, -1)}a`) : scheduleTargetProblem(pattern)
  if (problem !== null)
    throw new UsageError(
      `Records cannot be scheduled for "${pattern}": ${problem}.`,
      "Give topic names or prefixes, separated by spaces: millrace scheduler emails 'orders-*'",
    )
}

function readAcls({ admin }: Client): Promise<readonly Acl[] | null> {
  return listAcls(admin, { resourceType: 'topic' }).catch((cause: unknown) => {
    throw new MillraceError('REQUEST_REFUSED', `The scheduler cannot check who may schedule: ${errorMessage(cause)}`, {
      cause,
      fix: 'It delivers only while it can read the ACLs. Its own are those of: millrace acl add --for scheduler',
    })
  })
}
