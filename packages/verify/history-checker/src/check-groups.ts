import { ErrorCode } from '@millrace/base'
import { logName, type Operation } from './operation.ts'
import type { Findings } from './findings.ts'
import type { HistoryIndex } from './history-index.ts'

/** The operations of one group on one partition, in order. */
interface GroupPartition {
  readonly name: string
  readonly claims: Operation[]
  readonly commits: Operation[]
  readonly committed: Operation[]
  readonly resets: readonly Reset[]
}

/** A consumer got OFFSET_OUT_OF_RANGE at the offset `from`, and continued at the log start `to`. */
interface Reset {
  readonly client: string
  readonly from: number
  readonly to: number
  readonly atUs: number
}

/** Checks that the coordinators' responses agree on partition ownership and committed offsets. */
export function checkGroups(index: HistoryIndex, history: readonly Operation[], findings: Findings): void {
  const partitions = new Map<string, GroupPartition>()
  const owners = new Map<string, Operation>()
  const resets = findResets(history)
  for (const operation of history) {
    const { kind, group } = operation
    if (group === undefined) continue
    if (kind === 'expelled') {
      findings.add('session-ended', `a member of group ${group} was removed within its session timeout`, operation)
      continue
    }
    const name = `${logName(operation)} of group ${group}`
    let known = partitions.get(name)
    if (known === undefined) {
      known = { name, claims: [], commits: [], committed: [], resets: resets.get(logName(operation)) ?? [] }
      partitions.set(name, known)
    }
    if (kind === 'claim') {
      checkOwner(owners, operation, { name, findings })
      known.claims.push(operation)
    } else if (kind === 'commit') known.commits.push(operation)
    else if (kind === 'committed') known.committed.push(operation)
  }
  for (const partition of partitions.values()) {
    checkCommitted(partition, findings)
    checkFenced(partition, findings)
    checkEnds(index, partition, findings)
  }
}

/** The offset resets of all consumers, by partition. */
function findResets(history: readonly Operation[]): ReadonlyMap<string, readonly Reset[]> {
  const resets = new Map<string, Reset[]>()
  const rejectedOffsets = new Map<string, number>()
  for (const operation of history) {
    const { kind, client, error, asked, answer: to = -1, endedUs: atUs } = operation
    const isRejected = kind === 'poll' && error === ErrorCode.OFFSET_OUT_OF_RANGE
    if (!isRejected && (asked !== 'earliest' || to < 0)) continue
    const name = logName(operation)
    const key = `${client} ${name}`
    const from = rejectedOffsets.get(key)
    if (isRejected) rejectedOffsets.set(key, offsetOf(operation))
    else if (from !== undefined) {
      rejectedOffsets.delete(key)
      resets.set(name, [...(resets.get(name) ?? []), { client, from, to, atUs }])
    }
  }
  return resets
}

/** Checks that a partition has only one owner per generation. */
function checkOwner(
  owners: Map<string, Operation>,
  claim: Operation,
  { name, findings }: { readonly name: string; readonly findings: Findings },
): void {
  if (claim.generation === undefined) return
  const key = `${name} ${claim.generation}`
  const other = owners.get(key)
  if (other === undefined) owners.set(key, claim)
  else if (other.owner !== claim.owner)
    findings.add(
      'two-owners',
      `${name} has two owners in generation ${claim.generation}: ${other.owner} and ${claim.owner}`,
      other,
      claim,
    )
}

/**
 * Checks that OffsetFetch never returns less than an offset that was committed earlier. Committed offsets should only
 * increase, because a partition's new owner resumes at the committed offset and its old owner stops committing. See
 * `cameLate` and `followsReset` for the two exceptions.
 */
function checkCommitted(partition: GroupPartition, findings: Findings): void {
  const { name, commits, committed } = partition
  const certain = [...commits.filter(isDone), ...committed]
  const unknown = commits.filter(mayComeLate)
  const floor = new Floor(certain)
  for (const next of certain.toSorted((a, b) => a.invokedUs - b.invokedUs)) {
    const last = floor.before(next.invokedUs)
    if (last === null || offsetOf(next) >= offsetOf(last)) continue
    if (unknown.some((late) => cameLate(late, last, next)) || followsReset(partition, last, next)) floor.forget()
    else
      findings.add(
        next.kind === 'commit' ? 'commit-moved-back' : offsetOf(next) === -1 ? 'commit-forgotten' : 'commit-lost',
        `the committed offset of ${name} went back: first ${last.kind} ${offsetOf(last)}, then ${next.kind} ${offsetOf(next)}`,
        last,
        next,
      )
  }
  checkPhantoms(partition, findings)
}

/**
 * Checks that a partition's previous owner cannot commit after the partition has been reassigned. The coordinator must
 * reject such a commit, because its generation or member epoch is stale.
 */
function checkFenced({ name, claims, commits }: GroupPartition, findings: Findings): void {
  let at = 0
  let owner: Operation | null = null
  for (const commit of commits.toSorted((a, b) => a.invokedUs - b.invokedUs)) {
    for (; (claims[at]?.endedUs ?? Infinity) < commit.invokedUs; at++) owner = claims[at] as Operation
    if (owner === null || !isDone(commit) || owner.client === commit.client) continue
    if ((commit.generation ?? Infinity) < (owner.generation ?? 0))
      findings.add(
        'fenced-commit',
        `${commit.client} committed an offset of ${name} in generation ${commit.generation}, but ${owner.client} has it in generation ${owner.generation}`,
        owner,
        commit,
      )
  }
}

/**
 * Checks that no committed offset exceeds the final high watermark. A group commits only what it has read, and the high
 * watermark never decreases.
 */
function checkEnds(index: HistoryIndex, { name, commits, committed }: GroupPartition, findings: Findings): void {
  const [first] = [...commits, ...committed]
  if (first === undefined) return
  const partition = index.of(first)
  const end = partition.finalEnd ?? Infinity
  for (const operation of [...commits.filter(isDone), ...committed]) {
    const offset = offsetOf(operation)
    const { value = '' } = partition.read.get(offset - 1) ?? {}
    const sender = index.senders.get(value)?.operation
    if (offset > end || (sender !== undefined && sender.invokedUs > operation.endedUs))
      findings.add(
        'commit-beyond-watermark',
        `the committed offset of ${name} is ${offset}, but ${logName(partition)} ${offset > end ? `ends at ${end}` : 'did not have so many records yet'}`,
        operation,
        sender,
      )
  }
}

/** Checks that OffsetFetch returns only offsets that a client has committed. */
function checkPhantoms({ name, commits, committed }: GroupPartition, findings: Findings): void {
  const firstUs = new Map<number, number>()
  for (const commit of commits) {
    const offset = offsetOf(commit)
    firstUs.set(offset, Math.min(firstUs.get(offset) ?? Infinity, commit.invokedUs))
  }
  for (const fetched of committed) {
    const offset = offsetOf(fetched)
    if (offset >= 0 && (firstUs.get(offset) ?? Infinity) > fetched.endedUs)
      findings.add(
        'phantom-commit',
        `the committed offset of ${name} is ${offset}, but no member has committed it`,
        fetched,
      )
  }
}

/**
 * Whether the request may still reach the broker after the operation has ended. This is possible if the client received
 * no response, or sent the request more than once.
 */
function mayComeLate({ outcome, error, copies = 1 }: Operation): boolean {
  return outcome === 'info' ? error === undefined : outcome === 'ok' && copies > 1
}

/**
 * Whether a delayed commit explains the fetched offset. A commit that received no response can still arrive on an old
 * connection, and overwrite a newer commit of the same generation.
 */
function cameLate(late: Operation, last: Operation, fetched: Operation): boolean {
  const stood = (late.generation ?? -1) >= (last.generation ?? -1)
  return (
    fetched.kind === 'committed' && stood && offsetOf(late) === offsetOf(fetched) && late.invokedUs <= fetched.endedUs
  )
}

/**
 * Whether a decrease in the committed offset is explained by a consumer that reset its position.
 *
 * As in Kafka, a leader can delete records and fail before its followers have deleted them. The next leader then has a
 * lower log start offset, so a reset to the log start can move a consumer backward. A lower offset is tolerated only
 * between the reset and the first successful commit after it.
 */
function followsReset({ commits, resets }: GroupPartition, last: Operation, next: Operation): boolean {
  return resets.some(({ client, from, to, atUs }) => {
    if (offsetOf(last) > from || offsetOf(next) < to) return false
    const since = commits.filter(({ invokedUs }) => invokedUs >= atUs && invokedUs <= next.endedUs)
    if (since.some((commit) => isDone(commit) && commit.endedUs < next.invokedUs)) return false
    return since.some((commit) => commit.client === client && offsetOf(commit) === offsetOf(next))
  })
}

function isDone({ outcome }: Operation): boolean {
  return outcome === 'ok'
}

/** The offset that was committed, or returned as committed. */
function offsetOf({ from = -1, answer = from }: Operation): number {
  return answer
}

/**
 * Finds the operation with the highest offset among those that ended before a given time. Queries must be made in time
 * order.
 */
class Floor {
  private readonly ended: readonly Operation[]
  private at = 0
  private last: Operation | null = null

  constructor(operations: readonly Operation[]) {
    this.ended = operations.toSorted((a, b) => a.endedUs - b.endedUs)
  }

  before(timeUs: number): Operation | null {
    for (; this.at < this.ended.length; this.at++) {
      const next = this.ended[this.at] as Operation
      if (next.endedUs >= timeUs) break
      if (this.last === null || offsetOf(next) > offsetOf(this.last)) this.last = next
    }
    return this.last
  }

  /** Forgets the operations that ended before the last queried time. */
  forget(): void {
    this.last = null
  }
}
