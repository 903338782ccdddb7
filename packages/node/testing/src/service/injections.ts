// Each scenario begins with one running instance, which has committed the first part of the input unless the
// scenario is `COLD_START`. It also ends with one running instance. Faults are triggered by requests, so a scenario can
// be reproduced from its name alone.
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { ErrorCode, partitionName } from '@millrace/base'
import type { GroupMember } from '@millrace/client'
import type { Hold } from '../faults/holds.ts'
import { type Pending, Stall } from './deployment.ts'
import type { RawRecord } from './requests.ts'
import { NotExercised, type RunContext } from './run.ts'
import type { Strike, Trigger } from './traffic.ts'

export interface Fault {
  readonly trigger: Trigger
  /**
   * How long to hold back the service's output before killing the service. This is longer than the service's commit
   * interval, so that a service that commits without waiting for its output has time to do so.
   */
  readonly commitWindowMs: number
  /** How long the service took from a fetch to its next request, without faults. */
  readonly workMs: number
}

export type Injection = (context: RunContext, fault: Fault) => Promise<void>

export const RETRIABLE = ErrorCode.NOT_ENOUGH_REPLICAS
const MAX_REJECTIONS = 10
/** How long a member needs to learn of a rebalance. Most clients send a heartbeat every 3 s. */
const REBALANCE_NOTICE_MS = 3_500
/** The latest kill after a fetch. A longer time until the next request is probably a commit interval, and not work. */
const MAX_KILL_DELAY_MS = 40

/** Writes more input, this many phases at a time, until the triggering request arrives. */
async function provoke({ feed, deployment, settings }: RunContext, hasCome: () => boolean, phases = 1): Promise<void> {
  while (feed.hasMore) {
    await feed.writeNext(phases)
    await asPrecondition(deployment.until(() => (hasCome() ? null : feed.pendingCommits())))
    if (await deployment.within(2 * settings.settleMs, hasCome)) return
  }
  throw new NotExercised('The service committed all input without the request or the response that triggers the fault.')
}

/**
 * Runs a step that must succeed before the fault can be injected. If the service stalls here, the check is inconclusive
 * rather than failed, because the test setup may be to blame.
 */
async function asPrecondition<T>(step: Promise<T>, hint = ''): Promise<T> {
  try {
    return await step
  } catch (error) {
    throw error instanceof Stall ? new NotExercised(`${hint}${error.message}`, { cause: error }) : error
  }
}

async function restart({ deployment, feed }: RunContext): Promise<void> {
  deployment.allowRestarts()
  deployment.start(1)
  await deployment.until(feed.pendingFetches)
}

export async function killBefore(context: RunContext, { trigger, commitWindowMs }: Fault): Promise<void> {
  const { traffic, deployment, feed } = context
  const hold = traffic.hold(trigger)
  await provoke(context, hold.hasArrived)
  deployment.allowRestarts()
  await deployment.within(commitWindowMs, async () => (await feed.pendingCommits()) === null)
  await deployment.end(1, 'SIGKILL')()
  hold.release()
  await restart(context)
}

export function killImmediatelyBefore(context: RunContext, fault: Fault): Promise<void> {
  return killBefore(context, { ...fault, commitWindowMs: 0 })
}

export async function killAfter(context: RunContext, { trigger }: Fault): Promise<void> {
  const { traffic, deployment } = context
  let untilExit: (() => Promise<void>) | undefined
  traffic.arm({ trigger, onStruck: () => (untilExit = deployment.end(1, 'SIGKILL')) })
  await provoke(context, () => untilExit !== undefined)
  await untilExit?.()
  await restart(context)
}

/** Kills the service between two steps that no request separates, such as two writes to its database. */
export async function killDuringWork(context: RunContext, { workMs }: Fault): Promise<void> {
  const { traffic, deployment } = context
  let killed: Promise<() => Promise<void>> | undefined
  traffic.onRead = () => {
    killed ??= sleep(Math.min(0.4 * workMs, MAX_KILL_DELAY_MS)).then(() => deployment.end(1, 'SIGKILL'))
  }
  await provoke(context, () => killed !== undefined)
  await (
    await killed
  )?.()
  await restart(context)
}

/** Arms a fault after which the service may exit. Returns a function that counts the requests that it has hit. */
function arm({ traffic, deployment }: RunContext, strike: Omit<Strike, 'onStruck'>): () => number {
  let count = 0
  const onStruck = (): void => {
    count++
    deployment.allowRestarts()
  }
  traffic.arm({ ...strike, onStruck })
  return () => count
}

export async function loseResponse(context: RunContext, { trigger }: Fault): Promise<void> {
  const hits = arm(context, { trigger })
  await provoke(context, () => hits() > 0)
}

export function rejectOnce(error: ErrorCode): Injection {
  return async (context, { trigger }) => {
    const hits = arm(context, { trigger, error })
    await provoke(context, () => hits() > 0)
  }
}

/**
 * Rejects the output, and then the writes to any topic, so that a dead letter fails too. The outage ends early if the
 * service exits, or after this many periods of `settleMs`.
 */
export function rejectRepeatedly(error: ErrorCode, periods: number): Injection {
  return async (context, { trigger }) => {
    const { deployment, settings, traffic } = context
    const isAffected: Trigger = (request) => trigger(request) || (hits() > 0 && request.kind === 'output')
    const hits = arm(context, { trigger: isAffected, error, times: MAX_REJECTIONS })
    await provoke(context, () => hits() > 0)
    await deployment.within(periods * settings.settleMs, () => hits() === MAX_REJECTIONS || deployment.hasRestarted)
    traffic.disarm()
  }
}

/** Discards a write that lacks `acks=all`, as a failover does. A service without such writes is not affected. */
export async function failOver(context: RunContext, { trigger }: Fault): Promise<void> {
  let hasWritten = false
  const isAtRisk: Trigger = (request) => {
    hasWritten ||= trigger(request)
    return trigger(request) && request.isUnreplicated === true
  }
  arm(context, { trigger: isAtRisk, error: ErrorCode.NONE })
  await provoke(context, () => hasWritten)
}

/** Aborts a transaction just before its commit, as its timeout does. The consumer keeps its partitions and position. */
export async function abortTransaction(context: RunContext, { trigger }: Fault): Promise<void> {
  const { traffic, deployment, cluster } = context
  const { transactions } = cluster.client.admin
  const hold = traffic.hold(trigger)
  await provoke(context, hold.hasArrived)
  deployment.allowRestarts()
  const open = await transactions.list({ states: ['Ongoing'] })
  await transactions.fenceProducers(open.map(({ transactionalId }) => transactionalId))
  traffic.note(null, { kind: 'fault', text: 'the broker aborts the transaction, and fences its producer' })
  hold.release()
}

/** Fails one request only after the service has had time to send later ones, which then overtake its retry. */
export async function retryLate(context: RunContext, { trigger }: Fault): Promise<void> {
  const { traffic, deployment, feed, settings } = context
  const hold: Hold = traffic.hold((request) => !hold.hasArrived() && trigger(request))
  await provoke(context, hold.hasArrived)
  deployment.allowRestarts()
  await feed.writeNext()
  await deployment.within(settings.settleMs, () => false)
  arm(context, { trigger, error: RETRIABLE })
  hold.release()
}

export async function retryInBurst(context: RunContext, { trigger }: Fault): Promise<void> {
  const hits = arm(context, { trigger, error: RETRIABLE })
  await provoke(context, () => hits() > 0, Infinity)
}

/** Lets all output pass except one record, so that the service can commit later records before that one. */
export async function killDuringRetry(context: RunContext, { trigger, commitWindowMs }: Fault): Promise<void> {
  const { traffic, deployment, feed } = context
  let victim: RawRecord | undefined
  const hasVictim: Trigger = (request) => {
    const { records = [] } = request
    if (trigger(request)) victim ??= records[0]
    return records.some(({ topic, value }) => topic === victim?.topic && isDeepStrictEqual(value, victim.value))
  }
  const hits = arm(context, { trigger: hasVictim, error: RETRIABLE, times: Infinity })
  await provoke(context, () => hits() > 0, Infinity)
  await deployment.within(commitWindowMs, async () => deployment.hasRestarted || (await feed.pendingCommits()) === null)
  await deployment.end(1, 'SIGKILL')()
  traffic.disarm()
  await restart(context)
}

/** The aborted records come last, so that the others have the same offsets as without faults. */
export async function abortInput({ feed, deployment, traffic }: RunContext): Promise<void> {
  await feed.writeNext(Infinity)
  await asPrecondition(deployment.until(feed.pendingCommits))
  traffic.note(null, { kind: 'fault', text: 'the input again, in an aborted transaction' })
  await feed.writeAborted()
}

export async function terminate(context: RunContext, { trigger }: Fault): Promise<void> {
  const { traffic, deployment, settings } = context
  const hold = traffic.hold(trigger)
  await provoke(context, hold.hasArrived)
  const untilExit = deployment.end(1, 'SIGTERM')
  // Before releasing the held request, give the service time to exit. A service that exits without waiting for the
  // response then loses the request.
  await deployment.within(settings.settleMs, () => traffic.openConnections === 0)
  hold.release()
  await untilExit()
  await restart(context)
}

const TWO_INSTANCES = 'The service fails in a rebalance, or its ports and IDs do not depend on MILLRACE_INSTANCE. '

/** Waits until the groups are stable, their member count satisfies `fits`, and every input partition has an owner. */
async function rebalanced(
  { deployment, feed }: RunContext,
  fits: (members: number) => boolean,
): Promise<readonly GroupMember[]> {
  let members: readonly GroupMember[] = []
  await deployment.until(async () => {
    const groups = await deployment.groups()
    members = groups.flatMap((group) => group.members)
    const owned = new Set(members.flatMap(({ assignment }) => assignment.map(partitionName)))
    const isDone =
      fits(members.length) &&
      groups.every(({ state }) => state === 'Stable') &&
      feed.partitions.every((name) => owned.has(name))
    return isDone ? null : { what: 'complete a rebalance', fix: 'Let the consumer rejoin its group, or exit.' }
  })
  return members
}

async function initialMembers(context: RunContext): Promise<readonly GroupMember[]> {
  if (context.feed.partitions.length > 0 && (await context.deployment.groups()).length === 0)
    throw new NotExercised('The service assigns its partitions itself.')
  return asPrecondition(rebalanced(context, () => true))
}

function addedMembers(before: readonly GroupMember[], after: readonly GroupMember[]): readonly GroupMember[] {
  return after.filter(({ memberId }) => before.every((member) => member.memberId !== memberId))
}

export async function movePartition(context: RunContext): Promise<void> {
  const { deployment, feed, traffic } = context
  const before = await initialMembers(context)
  deployment.start(2)
  const members = await asPrecondition(
    rebalanced(context, (count) => count >= 2 * before.length),
    TWO_INSTANCES,
  )
  const moved = addedMembers(before, members).flatMap(({ assignment }) => assignment.map(partitionName))
  if (feed.partitions.length > 0 && !moved.some((partition) => feed.continuesIn(partition)))
    throw new NotExercised('The second instance got no partition with three records. Give more keys or partitions.')
  traffic.note(2, { kind: 'fault', text: `takes ${moved.join(', ') || 'the requests'}` })
  await feed.writeNext()
  await asPrecondition(deployment.until(feed.pendingCommits), TWO_INSTANCES)
  deployment.allowRestarts()
  await deployment.end(2, 'SIGTERM')()
  await deployment.expireSessions(before.length)
  await rebalanced(context, (count) => count <= before.length)
}

/** Revokes partitions while one request is in flight and further input is waiting behind it. */
export async function rebalanceDuringWork(context: RunContext, { trigger }: Fault): Promise<void> {
  const { deployment, feed, traffic } = context
  const before = await initialMembers(context)
  const hold = traffic.hold(trigger)
  await provoke(context, hold.hasArrived)
  await feed.writeNext()
  deployment.allowRestarts()
  deployment.start(2)
  const pendingJoin = async (): Promise<Pending | null> =>
    addedMembers(
      before,
      (await deployment.groups()).flatMap(({ members }) => members),
    ).length > 0
      ? null
      : { what: 'join its group with a second instance', fix: TWO_INSTANCES }
  await asPrecondition(deployment.until(pendingJoin), TWO_INSTANCES)
  traffic.note(2, { kind: 'fault', text: 'starts a rebalance' })
  await deployment.within(REBALANCE_NOTICE_MS, () => false)
  hold.release()
  await deployment.within(REBALANCE_NOTICE_MS, async () => (await feed.pendingCommits()) === null)
  // An instance may have left a session or a transaction behind, and these expire only when no instance is running.
  await deployment.end(2, 'SIGTERM', 'process')()
  await deployment.end(1, 'SIGTERM', 'process')()
  await restart(context)
}

/** Gives the same process its uncommitted records again, with all that it remembers of the first attempt. */
export async function expireSession(context: RunContext, { trigger }: Fault): Promise<void> {
  const { deployment, traffic } = context
  await initialMembers(context)
  const hold = traffic.hold(trigger)
  await provoke(context, hold.hasArrived)
  const resume = await deployment.pause()
  deployment.allowRestarts()
  resume()
  hold.release()
  await rebalanced(context, () => true)
}

export async function pauseUntilReplaced(context: RunContext, { trigger }: Fault): Promise<void> {
  const { deployment, feed, traffic } = context
  await initialMembers(context)
  let isPaused = false
  // Hold requests only until the first instance is paused. With a fixed `port`, the two instances cannot be told apart,
  // so the second instance's requests would otherwise be held too.
  const hold = traffic.hold((request) => !isPaused && trigger(request))
  await provoke(context, hold.hasArrived)
  const resume = await deployment.pause()
  isPaused = true
  const pausedAt = traffic.events.length
  deployment.start(2)
  await asPrecondition(
    rebalanced(context, () => true),
    TWO_INSTANCES,
  )
  // Without an input topic, only new requests show that the second instance is working.
  if (feed.partitions.length === 0) await feed.writeNext()
  await asPrecondition(deployment.until(feed.pendingCommits), TWO_INSTANCES)
  // An outbox writes its output after the commit.
  await deployment.within(2 * context.settings.settleMs, () => traffic.hasSettled(pausedAt))
  await deployment.end(2, 'SIGTERM', 'process')()
  await deployment.expireSessions()
  deployment.allowRestarts()
  resume()
  hold.release()
  await rebalanced(context, () => true)
}
