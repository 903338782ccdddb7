import { setTimeout as sleep } from 'node:timers/promises'
import { pluralize } from '@millrace/base'
import { cancelMoves, checkUncordoned, uncordon } from '@millrace/operations'
import type { ConsoleCluster } from '../../../cluster.ts'
import type { Visitor } from '../../../visitors/visitor.ts'
import { buildUrl, type Change, type ChangeRequest, type ChangeResult, PageError } from '../../page.ts'
import { MoveJob } from './move-job.ts'
import { parseThrottle } from './plan-pane.ts'
import { checkBrokers, forgetPlans, type Purpose, takePlan, tooOld } from './plans.ts'

/** How long to wait for the cluster to reject a reassignment before reporting it as started. */
const REFUSAL_MS = 1_500

const jobs = new WeakMap<ConsoleCluster, MoveJob>()

/** The current or last reassignment of this console. */
export function jobOf(cluster: ConsoleCluster): MoveJob | null {
  return jobs.get(cluster) ?? null
}

/** Balances replicas, leaders and data across the brokers. */
const balance: Change = {
  path: '/brokers/balance',
  make: (request) => begin(request, { kind: 'balance' }),
}

/** Moves everything off a broker. */
const drain: Change = {
  path: '/brokers/:broker/drain',
  make: (request) => begin(request, { kind: 'drain', broker: parseBrokerId(request) }),
}

/** Uncordons a drained broker. */
const open: Change = {
  path: '/brokers/:broker/open',
  make: async (request) => {
    const broker = parseBrokerId(request)
    if (!(await uncordon(request.visitor.client, broker)))
      throw new PageError(409, `Broker ${broker} could not be uncordoned.`, 'Try again when it is running.')
    await checkUncordoned(request.visitor.client, broker)
    forgetPlans(request.visitor)
    const message = `Broker ${broker} is uncordoned. To move existing partitions to it, balance the cluster.`
    return { message, to: buildUrl(['brokers', String(broker)]) }
  },
}

/**
 * Stops this console's reassignment job. Partitions that are already moving finish first, unless they are cancelled.
 */
const stopMoves: Change = {
  path: '/brokers/moves/stop',
  make: async ({ cluster, visitor, form }) => {
    const job = jobOf(cluster)
    if (job === null || job.endedMs !== null) throw new PageError(409, 'No reassignment is in progress.')
    if (job.by !== visitor.name) await refuseOthers(visitor)
    job.stop()
    const message =
      form['moves'] === 'cancel'
        ? cancelledText(await job.cancelMoves())
        : 'Stopping after the reassignments in progress.'
    return { message, to: '/brokers' }
  },
}

/** Cancels reassignments that were started elsewhere. */
const cancelOthers: Change = {
  path: '/brokers/moves/cancel',
  make: async ({ visitor, cluster, form }) => {
    const job = jobOf(cluster)
    if (job !== null && job.endedMs === null)
      throw new PageError(409, 'This console runs the reassignment.', 'Use Stop instead.')
    const moving = await visitor.client.admin.reassignments()
    if (moving.length > Number(form['moves']))
      throw new PageError(
        409,
        'More partitions are being reassigned than the page showed.',
        'Nothing was cancelled. Reload the page.',
      )
    const count = await cancelMoves(visitor.client, () => true)
    forgetPlans(visitor)
    return { message: cancelledText(count), to: '/brokers' }
  },
}

function cancelledText(count: number): string {
  if (count === 0) return 'All reassignments had already completed.'
  return `${pluralize(count, 'partition stays', 'partitions stay')} on the old brokers.`
}

export const BROKER_CHANGES: readonly Change[] = [balance, drain, open, stopMoves, cancelOthers]

async function begin(request: ChangeRequest, purpose: Purpose): Promise<ChangeResult> {
  const { cluster, visitor, form } = request
  refuseSecond(cluster)
  const made = takePlan(visitor, purpose, form['plan'])
  await checkBrokers(visitor.client, made)
  const moving = await visitor.client.admin.reassignments()
  // Another user may have started a reassignment job in the meantime. Reject the plan if such a job is still running,
  // or has ended since the plan was made.
  refuseSecond(cluster)
  if ((jobOf(cluster)?.endedMs ?? 0) >= made.madeMs) throw tooOld()
  if (moving.length > 0)
    throw new PageError(409, 'Another reassignment is in progress.', 'Wait until it completes, or cancel it.')
  const job = new MoveJob(visitor.client, { made, bytesPerSecond: parseThrottle(form), by: visitor.name })
  jobs.set(cluster, job)
  const release = visitor.retain()
  void job.ended.then(release).then(() => forgetPlans(visitor))
  await Promise.race([job.ended, sleep(REFUSAL_MS)])
  if (job.problem !== null && job.partitions === 0) {
    if (jobOf(cluster) === job) jobs.delete(cluster)
    throw new PageError(409, job.problem)
  }
  const what = purpose.kind === 'balance' ? 'balance the cluster' : `drain broker ${purpose.broker}`
  return { message: `Started to ${what}.`, to: '/brokers' }
}

function refuseSecond(cluster: ConsoleCluster): void {
  const running = jobOf(cluster)
  if (running !== null && running.endedMs === null)
    throw new PageError(409, 'A reassignment is already in progress.', 'Wait until it completes, or stop it.')
}

/**
 * Rejects unless the visitor may stop another user's job. That requires permission to set the replication throttle,
 * which is tested with a validate-only change.
 */
async function refuseOthers({ client: { admin } }: Visitor): Promise<void> {
  const [broker] = (await admin.describeCluster()).brokers
  const changes = { 'follower.replication.throttled.rate': '1000000' }
  await admin.configs.alter([{ type: 'broker', name: String(broker?.id), changes }], { validateOnly: true })
}

function parseBrokerId({ params, snapshot }: ChangeRequest): number {
  const broker = snapshot.brokers.find(({ id }) => String(id) === params['broker'])
  if (broker === undefined) throw new PageError(404, `There is no broker ${params['broker']}.`)
  return broker.id
}
