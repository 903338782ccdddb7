import { ErrorCode } from '@millrace/base'
import type { Acknowledgement } from '@millrace/broker'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { clientError } from './share-response.ts'
import type { RequestedTopics, SessionPartition, ShareSession } from './share-session.ts'

const GAP = 0
const RENEW = 4

/** The result of one partition's acknowledgements. */
export interface Outcome {
  readonly errorCode: ErrorCode
  readonly errorMessage: string | null
}

export const SUCCEEDED: Outcome = { errorCode: ErrorCode.NONE, errorMessage: null }
const RENEWAL_FORBIDDEN: Outcome = {
  errorCode: ErrorCode.INVALID_RECORD_STATE,
  errorMessage: 'the group does not allow renewing locks; set share.renew.acknowledge.enable to true',
}
const NOT_HELD: Outcome = {
  errorCode: ErrorCode.INVALID_RECORD_STATE,
  errorMessage: 'the member does not hold all of these records; their locks may have expired',
}

/** The acknowledgements in one request. Each partition's acknowledgements succeed or fail as a unit. */
export class Acknowledgements {
  /** The outcome for every partition in the request, including partitions without acknowledgements. */
  readonly outcomes = new Map<SessionPartition, Outcome>()
  private readonly exchange: Exchange
  private readonly session: ShareSession
  private readonly deps: HandlerDeps
  private pending = 0
  private onCommitted: (() => void) | null = null

  constructor(exchange: Exchange, session: ShareSession, deps: HandlerDeps) {
    this.exchange = exchange
    this.session = session
    this.deps = deps
  }

  get hasFailed(): boolean {
    return [...this.outcomes.values()].some((outcome) => outcome !== SUCCEEDED)
  }

  /** Applies the request's acknowledgements synchronously. */
  apply({ topics, isRenewAck }: { readonly topics: RequestedTopics; readonly isRenewAck: boolean }): void {
    for (const [partition, batches] of this.byPartition(topics)) {
      const problem = validationError(batches, isRenewAck)
      if (problem === null) this.outcomes.set(partition, SUCCEEDED)
      else this.outcomes.set(partition, { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: problem })
      if (problem === null && batches.length > 0) this.acknowledge(partition, batches)
    }
  }

  /**
   * Calls `done`, possibly at once, when all acknowledgements are committed or have failed. Replaces any earlier
   * callback.
   */
  whenCommitted(done: () => void): void {
    if (this.pending === 0) done()
    else this.onCommitted = done
  }

  /** Groups the acknowledgements by partition, because a request may list a partition twice. */
  private byPartition(topics: RequestedTopics): Map<SessionPartition, Acknowledgement[]> {
    const all = new Map<SessionPartition, Acknowledgement[]>()
    for (const { topicId, partitions } of topics)
      for (const { partitionIndex, acknowledgementBatches } of partitions) {
        const partition = this.session.partition(topicId, partitionIndex)
        const batches = all.get(partition) ?? []
        for (const batch of acknowledgementBatches) batches.push(batch)
        all.set(partition, batches)
      }
    return all
  }

  private acknowledge(partition: SessionPartition, batches: readonly Acknowledgement[]): void {
    const { session, outcomes } = this
    const reader = session.readerFor(partition, this.exchange.topicError)
    if (typeof reader === 'number') return void outcomes.set(partition, toOutcome(reader))
    if (batches.some(({ acknowledgeTypes }) => acknowledgeTypes.includes(RENEW))) {
      if (!this.deps.broker.sharePartitions.mayRenew(session.owner.groupId))
        return void outcomes.set(partition, RENEWAL_FORBIDDEN)
      session.locked(partition)
    }
    this.pending++
    reader.acknowledge(batches, (error) => {
      outcomes.set(partition, toOutcome(clientError(this.deps, partition, error)))
      if (--this.pending === 0 && this.onCommitted !== null) this.exchange.connection.guard(this.onCommitted)
    })
  }
}

export function hasAcknowledgements(topics: RequestedTopics): boolean {
  return topics.some(({ partitions }) => partitions.some((partition) => partition.acknowledgementBatches.length > 0))
}

function toOutcome(errorCode: ErrorCode): Outcome {
  if (errorCode === ErrorCode.NONE) return SUCCEEDED
  return errorCode === ErrorCode.INVALID_RECORD_STATE ? NOT_HELD : { errorCode, errorMessage: null }
}

/** Why the acknowledgements of a partition are malformed; null if they are not. */
function validationError(batches: readonly Acknowledgement[], isRenewAck: boolean): string | null {
  let previousOffset = -1
  for (const { firstOffset, lastOffset, acknowledgeTypes: types } of batches) {
    if (firstOffset <= previousOffset || lastOffset < firstOffset)
      return `the acknowledgement of offsets ${firstOffset} to ${lastOffset} is out of order; ranges must ascend and must not overlap`
    if (types.length !== 1 && types.length !== lastOffset - firstOffset + 1)
      return `offsets ${firstOffset} to ${lastOffset} have ${types.length} acknowledge types; send one for all, or one for each offset`
    if (types.some((type) => type < GAP || type > RENEW)) return `acknowledge types must be between ${GAP} and ${RENEW}`
    if (!isRenewAck && types.includes(RENEW))
      return 'renewing a lock needs version 2 of the request, with IsRenewAck set'
    previousOffset = lastOffset
  }
  return null
}
