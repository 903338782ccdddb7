import type { Choice } from './action.ts'
import type { Step } from './sequence.ts'

/** An earlier request, with the response of Kafka. */
export interface Answered extends Step {
  readonly answer: string
}

/**
 * Whether the last write to the partition was a duplicate batch. Kafka then remembers that batch's sequence number, and
 * rejects a higher sequence number at the start of a transaction.
 */
export function followsRepeatedBatch(earlier: readonly Answered[], partition: Choice | undefined): boolean {
  const written = earlier.filter(
    ({ action, chosen, answer }) =>
      action === 'produce' && chosen['partition'] === partition && / baseOffset=\d/.test(answer),
  )
  return written.at(-1)?.answer.includes('logAppendTimeMs=time') === true
}

/**
 * Whether a member that once requested a specific assignor has since rejoined without requesting any, for example by
 * using the classic protocol.
 */
export function hasDroppedAssignor(earlier: readonly Answered[]): boolean {
  const joins = earlier.filter(
    ({ action, answer }) => /^(consumerJoin|join)$/.test(action) && !answer.startsWith('{errorCode'),
  )
  const namesOne = ({ chosen }: Answered): boolean => typeof chosen['assignor'] === 'string'
  return joins.some(
    (join, at) =>
      !namesOne(join) &&
      joins.slice(0, at).some((previous) => previous.chosen['slot'] === join.chosen['slot'] && namesOne(previous)),
  )
}

/** Whether a client leaves after receiving a member ID but before completing its join. */
export function leavesBeforeJoining({ action, chosen, answer }: Answered, earlier: readonly Answered[]): boolean {
  if (action !== 'leave' || answer.includes('errorCode')) return false
  const joins = earlier.filter((step) => step.action === 'join' && step.chosen['slot'] === chosen['slot'])
  const gotOnlyId = (step: Answered): boolean => step.answer.startsWith('{errorCode=79')
  // Ignore joins that failed with other errors, because they change nothing.
  const last = joins.findLast((step) => gotOnlyId(step) || !step.answer.startsWith('{errorCode'))
  return last !== undefined && gotOnlyId(last)
}

/** Whether the coordinator moved during a rebalance that followed a member's leave or a static member's join. */
export function movedDuringWrittenRebalance(earlier: readonly Answered[]): boolean {
  let hasStatic = false
  let isWritten = false
  for (const { action, chosen, answer } of earlier) {
    if (action === 'moveCoordinators' && isWritten) return true
    if (answer.startsWith('{errorCode')) continue
    hasStatic ||= action === 'join' && chosen['slot'] === 3
    if (action === 'leave' || (action === 'join' && hasStatic)) isWritten = true
    else if (action === 'sync' && answer.startsWith('{')) isWritten = false
  }
  return false
}

/** Whether the coordinator moved after a member had joined with several protocols. */
export function movedWithSeveralProtocols(earlier: readonly Answered[]): boolean {
  const joined = earlier.findIndex(({ action, chosen }) => action === 'join' && `${chosen['protocols']}`.includes(','))
  return joined >= 0 && earlier.slice(joined).some(({ action }) => action === 'moveCoordinators')
}

/** Whether this producer ID and epoch first appeared in the response to a request that matches `action`. */
export function isFirstAnswerOf(action: RegExp, identity: string, earlier: readonly Answered[]): boolean {
  const first = earlier.find(({ answer }) => answer.includes(identity))
  return first !== undefined && action.test(first.action)
}
