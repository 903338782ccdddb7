import {
  ErrorCode,
  type Exposition,
  gauge,
  type MetricFamily,
  MillraceError,
  type ObjectStore,
  type Timers,
  withDeadlines,
} from '@millrace/base'
import type { RestoreReport } from '@millrace/client'
import type { Restores } from '@millrace/kafka-api'
import type { RestoreClusterRequest, RestoreClusterResponse } from '@millrace/protocol'
import { Bucket, OWNERSHIP_STATES } from '@millrace/tiering'
import type { HealthReason } from '../http/health.ts'
import { planRestore, type RestoreTarget } from './restore-plan.ts'
import { reportOf } from './restore-report.ts'
import { RestoreRun } from './restore-run.ts'
import { Snapshots, type TieringNode } from './snapshots.ts'

const RUNNING: RestoreClusterResponse = {
  errorCode: ErrorCode.NONE,
  errorMessage: null,
  fix: null,
  progress: '',
  report: new Uint8Array(0),
}
const KEPT_RESTORES = 4
const MAX_MESSAGE_LENGTH = 8000
const REQUEST_TIMEOUT_US = 60_000_000

interface Followed {
  readonly run: RestoreRun
  readonly request: RestoreClusterRequest
  result: RestoreClusterResponse | null
}

/** The snapshots and restores of a broker that has a bucket. */
export class NodeTiering implements Restores {
  private readonly node: TieringNode
  private readonly snapshots: Snapshots
  private readonly restores = new Map<string, Followed>()

  constructor(node: TieringNode) {
    this.node = node
    this.snapshots = new Snapshots(node)
  }

  start(): void {
    this.snapshots.start()
  }

  async stop(): Promise<void> {
    await Promise.all([this.snapshots.stop(), ...Array.from(this.restores.values(), ({ run }) => run.cancel())])
    await new Promise<void>((resolve) => this.node.tiering.ownership.flush(resolve))
  }

  get ownership(): string {
    return this.node.tiering.ownership.state
  }

  knows(restoreId: string): boolean {
    return this.restores.has(restoreId)
  }

  follow(request: RestoreClusterRequest): RestoreClusterResponse {
    let followed = this.restores.get(request.restoreId)
    if (followed === undefined) {
      // A command that was interrupted and repeated follows the restore that it has started.
      const running = [...this.restores.values()].find(({ result }) => result === null)
      if (running !== undefined && optionsOf(running.request) !== optionsOf(request))
        return failed(`A restore with other options is running: ${running.run.progress}.`, 'Wait until it has ended.')
      this.restores.set(request.restoreId, (followed = running ?? this.begin(request)))
      for (const id of [...this.restores.keys()].slice(0, -KEPT_RESTORES)) this.restores.delete(id)
    }
    return followed.result ?? { ...RUNNING, progress: followed.run.progress }
  }

  get problems(): readonly HealthReason[] {
    const { failure } = this.snapshots
    const message =
      this.node.tiering.ownership.problem ?? (failure && `The last snapshot of the cluster failed: ${failure}`)
    return message === null ? [] : [{ reason: 'bucket', message }]
  }

  metrics(into: Exposition): void {
    const { ageMs, failures } = this.snapshots
    for (const state of OWNERSHIP_STATES) into.add(OWNERSHIP, [state], Number(state === this.ownership))
    if (ageMs !== null) into.add(SNAPSHOT_AGE, [], ageMs / 1000)
    into.add(SNAPSHOT_FAILURES, [], failures)
  }

  private begin(request: RestoreClusterRequest): Followed {
    const { log } = this.node.broker.context.world
    const followed: Followed = { run: new RestoreRun(this.node, request), request, result: null }
    followed.run.run().then(
      (report) => {
        if (!request.dryRun) log.info({ url: report.url, topics: report.topics.length }, 'the cluster was restored')
        followed.result = { ...RUNNING, report: Buffer.from(JSON.stringify(report)) }
      },
      (error: Error) => {
        const fix = error instanceof MillraceError && error.code === 'REQUEST_REFUSED' ? error.fix : null
        if (fix === null) log.warn({ error }, 'the restore failed')
        followed.result =
          fix === null
            ? failed(
                `The restore failed while ${followed.run.progress}. ${error.message}`,
                'Correct the cause, and run the restore again.',
              )
            : failed(error.message, fix)
      },
    )
    return followed
  }
}

/** A dry run without a cluster. */
export async function previewRestore(
  store: ObjectStore,
  timers: Timers,
  target: Omit<RestoreTarget, 'token'>,
): Promise<RestoreReport> {
  const bucket = new Bucket(withDeadlines(store, timers, REQUEST_TIMEOUT_US), { timers })
  try {
    return await bucket.inTurns(reportOf(await planRestore(bucket, { ...target, token: null }), { isDryRun: true }))
  } finally {
    bucket.close()
  }
}

function optionsOf(request: RestoreClusterRequest): string {
  return JSON.stringify({ ...request, restoreId: null })
}

function failed(message: string, fix: string): RestoreClusterResponse {
  return { ...RUNNING, errorCode: ErrorCode.POLICY_VIOLATION, errorMessage: message.slice(0, MAX_MESSAGE_LENGTH), fix }
}

const OWNERSHIP = gauge(
  'millrace_tiered_ownership',
  ['state'],
  '1 for the current state of the ownership of the bucket. Only "owned" allows writes.',
)
const SNAPSHOT_AGE = gauge(
  'millrace_tiered_snapshot_age_seconds',
  [],
  'Age of the oldest part of the last cluster snapshot, on the broker that takes the snapshots.',
)
const SNAPSHOT_FAILURES: MetricFamily = {
  name: 'millrace_tiered_snapshot_failures_total',
  type: 'counter',
  help: 'Cluster snapshots that this broker could not save in the bucket.',
  labels: [],
}
