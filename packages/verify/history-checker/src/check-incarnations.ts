import { appendTo, getOrInsert } from '@millrace/base'
import { Findings } from './findings.ts'
import { logName, type Operation } from './operation.ts'
import type { Violation } from './violation.ts'

/** One lifetime of a topic, from creation to deletion. Successive incarnations can share a name. */
export interface TopicIncarnation {
  readonly name: string
  readonly id: string
  /** When the cluster created the topic, on the history's clock. */
  readonly createdUs: number
  /** When the topic was deleted, or Infinity if it still exists. */
  deletedUs: number
  /** The unique tag (`Operation.mark`) of the CreateTopics request that created this topic, if it had one. */
  mark?: string
}

/**
 * Checks the clients' operations on topics that were deleted and recreated under the same name. `incarnations` lists,
 * in order, each topic that the cluster actually created. Assumes that all values and committed offsets in the history
 * are unique, and that offsets never expire.
 *
 * With `sharesDeletions`, all requests that overlap a deletion may be acknowledged. A cluster with a bucket does that,
 * because a deletion waits for a restore point, and a client that repeats its request meanwhile joins it.
 */
export function checkIncarnations(
  history: readonly Operation[],
  incarnations: readonly TopicIncarnation[],
  { sharesDeletions = false } = {},
): readonly Violation[] {
  const findings = new Findings()
  checkDecisions(history, incarnations, { findings, sharesDeletions })
  const byId = new Map(incarnations.map((incarnation) => [incarnation.id, incarnation]))
  checkRecords(history, byId, findings)
  checkOffsets(history, incarnations, findings)
  return findings.violations
}

// Creations and deletions.

/**
 * Checks that each creation and deletion matches a distinct request that was in flight at the time. This catches
 * requests that were executed twice, or executed although rejected.
 */
function checkDecisions(
  history: readonly Operation[],
  incarnations: readonly TopicIncarnation[],
  { findings, sharesDeletions }: { findings: Findings; sharesDeletions: boolean },
): void {
  for (const name of new Set(incarnations.map((incarnation) => incarnation.name))) {
    const all = incarnations.filter((incarnation) => incarnation.name === name)
    const requests = (asked: string): Operation[] =>
      history.filter((request) => request.topic === name && request.asked === asked && request.outcome !== 'fail')
    const created = all.map(({ id, mark, createdUs }) => ({ id, mark, what: 'created', atUs: createdUs }))
    match(created, requests('create-topic'), findings)
    const deleted = all.map(({ id, deletedUs }) => ({
      id,
      what: 'deleted',
      atUs: deletedUs,
      isShared: sharesDeletions,
    }))
    match(
      deleted.filter(({ atUs }) => atUs < Infinity),
      requests('delete-topic'),
      findings,
    )
  }
}

interface Decision {
  readonly id: string
  readonly what: string
  readonly atUs: number
  readonly mark?: string | undefined
  /** Whether several requests may be acknowledged for it. */
  readonly isShared?: boolean
}

/**
 * Checks two matchings between requests and topic changes (creations or deletions). Each change must have its own
 * request, and each acknowledged request must have its own change. The two can be checked separately: in a bipartite
 * graph, if both matchings exist, then a single matching satisfies both conditions.
 */
function match(decisions: readonly Decision[], requests: readonly Operation[], findings: Findings): void {
  const canMatch = ({ id, atUs, mark }: Decision, request: Operation): boolean =>
    (request.topicId ?? id) === id && request.mark === mark && request.invokedUs <= atUs && atUs <= deadlineUs(request)
  const unrequested = findUnmatched(decisions, requests, canMatch)
  if (unrequested !== undefined) {
    const { id, what, atUs } = unrequested
    findings.add(
      'unasked-decision',
      `topic ${id} was ${what} at ${(atUs / 1e6).toFixed(6)} s, but each request for that was rejected or had ${what} another one`,
      ...requests.filter((request) => canMatch(unrequested, request)).slice(0, 3),
    )
  }
  const acknowledged = requests.filter(
    (request) =>
      request.outcome === 'ok' &&
      !decisions.some((decision) => decision.isShared === true && canMatch(decision, request)),
  )
  const idle = findUnmatched(acknowledged, decisions, (request, decision) => canMatch(decision, request))
  if (idle !== undefined) findings.add('idle-request', 'a request was acknowledged, but it has changed nothing', idle)
}

/** Computes a bipartite matching, and returns the first element of `ones` that is left without a partner. */
function findUnmatched<A, B>(
  ones: readonly A[],
  partners: readonly B[],
  canMatch: (one: A, partner: B) => boolean,
): A | undefined {
  const given = new Map<B, A>()
  const assign = (item: A, tried: Set<B>): boolean => {
    for (const partner of partners) {
      if (tried.has(partner) || !canMatch(item, partner)) continue
      tried.add(partner)
      const other = given.get(partner)
      if (other !== undefined && !assign(other, tried)) continue
      given.set(partner, item)
      return true
    }
    return false
  }
  return ones.find((item) => !assign(item, new Set()))
}

/** Returns the latest time at which a request can have taken effect. There is no limit if its outcome is unknown. */
function deadlineUs({ outcome, endedUs }: Pick<Operation, 'outcome' | 'endedUs'>): number {
  return outcome === 'ok' ? endedUs : Infinity
}

// Records.

/**
 * Checks that each record read from a topic was sent to that topic, and was not acknowledged before the topic was
 * created.
 */
function checkRecords(
  history: readonly Operation[],
  incarnations: ReadonlyMap<string, TopicIncarnation>,
  findings: Findings,
): void {
  const sends = new Map<string, Operation>()
  for (const entry of history) if (entry.kind === 'send') for (const { value } of entry.values) sends.set(value, entry)
  const homes = new Map<string, Operation>()
  for (const poll of history) {
    const { kind, topicId } = poll
    if (kind !== 'poll' || topicId === undefined) continue
    for (const { value } of poll.values) {
      const send = sends.get(value)
      const home = getOrInsert(homes, value, () => poll)
      const isElsewhere = home.topicId !== topicId && !mayBeRepeated(send, incarnations.get(topicId))
      const problem =
        describeForeign(send, poll, incarnations.get(topicId)) ?? (isElsewhere ? 'is in two topics' : null)
      if (problem !== null)
        findings.add('foreign-record', `${value} in ${logName(poll)} of topic ${topicId} ${problem}`, send, home, poll)
    }
  }
}

function describeForeign(
  send: Operation | undefined,
  poll: Operation,
  incarnation: TopicIncarnation | undefined,
): string | null {
  if (send === undefined) return 'was never sent'
  if (send.topic !== poll.topic || send.partition !== poll.partition) return 'was sent to another partition'
  if (send.topicId !== undefined && send.topicId !== poll.topicId) return 'was sent to another topic of that name'
  if (incarnation === undefined) return 'belongs to a topic that was never created'
  const isEarlier = send.outcome === 'ok' && send.endedUs < incarnation.createdUs && !mayBeRepeated(send, incarnation)
  return isEarlier ? 'was acknowledged before this topic existed' : null
}

/**
 * Whether a record in a recreated topic may be a delayed duplicate of a send to the old topic. The new topic accepts
 * such a duplicate if the request has no topic ID and its transaction is still open.
 */
function mayBeRepeated(send: Operation | undefined, incarnation: TopicIncarnation | undefined): boolean {
  const { copies = 1, topicId, settledUs = 0 } = send ?? {}
  return copies > 1 && topicId === undefined && incarnation !== undefined && incarnation.createdUs < settledUs
}

// Committed offsets.

/**
 * Checks that OffsetFetch returns the last offset committed for this incarnation of the topic, and never an earlier
 * incarnation's.
 */
function checkOffsets(
  history: readonly Operation[],
  incarnations: readonly TopicIncarnation[],
  findings: Findings,
): void {
  const byPartition = new Map<string, Operation[]>()
  for (const operation of history) {
    if (operation.kind !== 'commit' && operation.kind !== 'committed') continue
    const assign = `${logName(operation)} of ${operation.group}`
    appendTo(byPartition, assign, operation)
  }
  for (const operations of byPartition.values()) {
    const commits = operations.filter(({ kind }) => kind === 'commit')
    const named = incarnations.filter(({ name }) => name === operations[0]?.topic)
    for (const fetched of operations) {
      const incarnation = fetched.kind === 'committed' ? findIncarnation(fetched, named) : undefined
      if (incarnation !== undefined) checkCommitted(fetched, incarnation, { commits, named, findings })
    }
  }
}

/**
 * Finds the topic incarnation that an OffsetFetch refers to. If the request has no topic ID, the incarnation is known
 * only in the final read, or if the topic was never recreated.
 */
function findIncarnation(
  { topicId, final, endedUs }: Operation,
  named: readonly TopicIncarnation[],
): TopicIncarnation | undefined {
  if (topicId !== undefined) return named.find(({ id }) => id === topicId)
  const known = named.filter(({ createdUs }) => createdUs < endedUs)
  return final === true || known.length === 1 ? known.at(-1) : undefined
}

interface Committed {
  /** The commits, in the order in which they were sent. */
  readonly commits: readonly Operation[]
  readonly named: readonly TopicIncarnation[]
  readonly findings: Findings
}

function checkCommitted(
  fetched: Operation,
  incarnation: TopicIncarnation,
  { commits, named, findings }: Committed,
): void {
  const { answer = -1, invokedUs, endedUs } = fetched
  const at = commits.findIndex(({ from }) => from === answer)
  const source = commits[at]
  const assign = `the committed offset of ${logName(fetched)}, topic ${incarnation.id}, is ${answer}`
  if (source === undefined && answer >= 0)
    return findings.add('phantom-offset', `${assign}, which nobody committed`, fetched)
  if (source !== undefined && isForOtherTopic(source, incarnation))
    return findings.add(
      'inherited-offset',
      `${assign}, which was committed for an earlier topic of that name`,
      source,
      fetched,
    )
  if (source !== undefined && (source.invokedUs > endedUs || isAborted(source)))
    return findings.add('phantom-offset', `${assign}, but that was not committed`, source, fetched)
  // Skip a deleted topic, because its committed offsets were deleted with it.
  if (incarnation.deletedUs <= endedUs) return
  const newer = commits.find(
    (commit, index) =>
      commit.outcome === 'ok' &&
      findIncarnation(commit, named) === incarnation &&
      settledUs(commit) < invokedUs &&
      (source === undefined || (index > at && isAfter(commit, source))),
  )
  if (newer !== undefined)
    findings.add('lost-offset', `${assign}, but ${newer.from} was committed later`, source, newer, fetched)
}

function isForOtherTopic({ topicId, outcome, endedUs }: Operation, incarnation: TopicIncarnation): boolean {
  return topicId === undefined ? outcome === 'ok' && endedUs < incarnation.createdUs : topicId !== incarnation.id
}

function isAborted({ transaction }: Operation): boolean {
  return transaction?.outcome === 'aborted' || transaction?.outcome === 'open'
}

/**
 * Returns the time by which a commit had certainly taken effect, or Infinity if its transaction is not known to have
 * committed.
 */
function settledUs({ transaction, endedUs, settledUs: atUs = Infinity }: Operation): number {
  if (transaction === undefined) return endedUs
  return transaction.outcome === 'committed' ? atUs : Infinity
}

/**
 * Whether `commit` was certainly executed after `other`. That is the case if `commit` was sent after the response to
 * `other` arrived, or was sent later on the same connection.
 */
function isAfter(commit: Operation, other: Operation): boolean {
  if (other.outcome === 'ok' && other.endedUs < commit.invokedUs) return true
  return commit.connection !== undefined && commit.connection === other.connection
}
