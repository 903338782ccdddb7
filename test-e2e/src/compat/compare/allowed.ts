import {
  type Answered,
  followsRepeatedBatch,
  hasDroppedAssignor,
  isFirstAnswerOf,
  leavesBeforeJoining,
  movedDuringWrittenRebalance,
  movedWithSeveralProtocols,
} from './earlier.ts'
import type { Step } from './sequence.ts'

/**
 * An intended difference between Millrace and Kafka. The reason is documented in
 * `docs/reference/kafka-compatibility.md`.
 */
export interface Allowed {
  readonly sentence: string
  /** Whether the systems' states diverge afterwards, so that the rest of the sequence cannot be compared. */
  readonly changesState?: boolean
  matches(step: Step, kafka: string, millrace: string, earlier: readonly Answered[]): boolean
}

const ALLOWED: readonly Allowed[] = [
  {
    sentence: 'A repeated batch is answered with the time of the append only on topics with LogAppendTime.',
    matches: ({ action }, kafka, millrace) =>
      action === 'produce' && kafka.replace('logAppendTimeMs=time', 'logAppendTimeMs=-1') === millrace,
  },
  {
    sentence:
      'Whether a transaction may begin with another sequence number than 0 does not depend on earlier attempts.',
    changesState: true,
    matches: ({ action, chosen }, kafka, millrace) =>
      action === 'produce' &&
      chosen['sequence'] === 'skips one' &&
      [kafka, millrace].some((answer) => / baseOffset=\d/.test(answer)) &&
      [kafka, millrace].some((answer) => answer.includes('errorCode=45')),
  },
  {
    sentence: 'A repeated batch does not change which sequence number the next batch may have.',
    changesState: true,
    matches: ({ action, chosen }, kafka, millrace, earlier) =>
      action === 'produce' &&
      chosen['sequence'] === 'next' &&
      kafka.includes('errorCode=45') &&
      / baseOffset=\d/.test(millrace) &&
      followsRepeatedBatch(earlier, chosen['partition']),
  },
  {
    sentence: 'Metadata that are too long are refused before the member is checked.',
    matches: ({ action, chosen }, kafka, millrace) =>
      action === 'commit' &&
      chosen['metadata'] === 'too long' &&
      kafka.replace(/errorCode=(22|25|35|113)\b/g, 'errorCode=12') === millrace,
  },
  {
    sentence: 'A late commit is refused only for the partitions that the member has lost; in Kafka for all of them.',
    changesState: true,
    matches: ({ action }, kafka, millrace) =>
      action === 'commit' &&
      millrace.includes(' errorCode=113') &&
      kafka.replaceAll(' errorCode=113', '') === millrace.replaceAll(' errorCode=113', ''),
  },
  {
    sentence: 'A static member that restarts with other topics starts a rebalance.',
    changesState: true,
    matches: ({ action, chosen }, kafka, millrace) =>
      action === 'join' &&
      chosen['slot'] === 3 &&
      kafka.startsWith('{generationId=') &&
      (millrace === 'waits' || millrace.startsWith('{generationId=')),
  },
  {
    sentence: 'A member may join again with other protocols than before.',
    changesState: true,
    matches: ({ action }, kafka, millrace) =>
      action === 'join' &&
      kafka.startsWith('{errorCode=23') &&
      (millrace === 'waits' || millrace.startsWith('{generationId=')),
  },
  {
    sentence: 'A member with a wrong instance id hears that before its protocols are checked.',
    changesState: true,
    matches: ({ action, chosen }, kafka, millrace) =>
      action === 'join' &&
      chosen['slot'] === 3 &&
      kafka.startsWith('{errorCode=23 ') &&
      kafka.replace('errorCode=23', 'errorCode=25') === millrace,
  },
  {
    sentence: 'A client that leaves before it has joined does not start a rebalance.',
    changesState: true,
    matches: (step, kafka, millrace, earlier) =>
      [...earlier, { ...step, answer: millrace }].some((request, at) =>
        leavesBeforeJoining(request, earlier.slice(0, at)),
      ) && rebalancesOnlyInKafka(kafka, millrace, step.action),
  },
  {
    sentence: 'A new coordinator goes on with the rebalance of a classic group that was left, or has static members.',
    changesState: true,
    matches: (_step, _kafka, _millrace, earlier) => movedDuringWrittenRebalance(earlier),
  },
  {
    sentence: 'A new coordinator knows all protocols of a classic member, so that its repeated join changes nothing.',
    changesState: true,
    matches: ({ action }, kafka, millrace, earlier) =>
      action === 'join' && rebalancesOnlyInKafka(kafka, millrace, action) && movedWithSeveralProtocols(earlier),
  },
  {
    sentence:
      'A classic group continues an empty one of the newer protocol. In Kafka it has no protocol type before a member joins, and begins with generation 1.',
    changesState: true,
    matches: ({ action }, kafka, millrace, earlier) =>
      earlier.some((request) => request.action === 'consumerJoin' && request.answer.startsWith('{memberId=')) &&
      (action === 'join'
        ? kafka.startsWith('{generationId=1 ') && millrace.replace(/^\{generationId=\d+ /, '{generationId=1 ') === kafka
        : /^(describeGroup|listGroups)$/.test(action) &&
          kafka.includes('groupState=Empty') &&
          kafka.replace("protocolType=''", 'protocolType=consumer') === millrace),
  },
  {
    sentence: 'A group without members and offsets is gone at once; in Kafka at the next cleanup.',
    changesState: true,
    matches: ({ action }, kafka, millrace) =>
      (action === 'deleteOffsets' && millrace === '{errorCode=69 topics=[]}') ||
      (action === 'deleteGroup' && kafka === '{results=[{groupId=g}]}' && millrace.includes('errorCode=69')) ||
      (/commit/i.test(action) && kafka.includes('errorCode=25') && /errorCode=(22|69)/.test(millrace)),
  },
  {
    sentence: 'An offset that was committed later, without the transaction, is stable at once.',
    matches: ({ action, chosen }, kafka) =>
      action === 'fetchOffsets' && chosen['stable'] === true && kafka.includes('errorCode=88'),
  },
  {
    sentence: 'A new target assignment is there at once; Kafka computes it with the next heartbeat.',
    matches: ({ action }, kafka, millrace) =>
      /^describeConsumerGroup|^listGroups/.test(action) &&
      kafka.includes('groupState=Assigning') &&
      withoutTarget(kafka) === withoutTarget(millrace),
  },
  {
    sentence:
      'A classic member hears at once that it must join again for a new target assignment; in Kafka after the next heartbeat.',
    changesState: true,
    matches: ({ action }, kafka, millrace) =>
      (action === 'sync' || action === 'heartbeat') &&
      !kafka.includes('errorCode') &&
      millrace.startsWith('{errorCode=27'),
  },
  {
    sentence: 'The assignors may choose other partitions, so that a member gets them a heartbeat earlier or later.',
    changesState: true,
    matches: ({ action }, kafka, millrace) =>
      /consumer/i.test(action) && withoutAssignment(kafka, action) === withoutAssignment(millrace, action),
  },
  {
    sentence: 'A member that asks for another assignor starts a new assignment at once; in Kafka with the next change.',
    changesState: true,
    matches: ({ action, chosen }, kafka, millrace) =>
      action === 'consumerJoin' && chosen['assignor'] !== null && epochsAhead(kafka, millrace) === 1,
  },
  {
    sentence: 'A member that joins again without the assignor that it asked for before does not ask for it any more.',
    changesState: true,
    matches: ({ action, chosen }, kafka, millrace) =>
      action === 'consumerJoin' && chosen['assignor'] === null && epochsAhead(kafka, millrace) === 1,
  },
  {
    sentence: 'An assignor that a member does not ask for any more does not count for its group.',
    changesState: true,
    matches: ({ action }, kafka, millrace, earlier) =>
      action === 'describeConsumerGroup' &&
      withoutAssignor(kafka) === withoutAssignor(millrace) &&
      hasDroppedAssignor(earlier),
  },
  {
    sentence: 'A member of the newer protocol whose group is gone hears that it is no member, and joins again.',
    matches: ({ action }, kafka, millrace) =>
      action.startsWith('consumer') && kafka.startsWith('{errorCode=69') && millrace.startsWith('{errorCode=25'),
  },
  {
    sentence: 'A static member that changes from the classic protocol to the newer one starts a new assignment.',
    changesState: true,
    matches: ({ action, chosen }, kafka, millrace) =>
      action === 'consumerJoin' && chosen['slot'] === 3 && epochsAhead(kafka, millrace) === 1,
  },
  {
    sentence: 'A request that waits is answered when its member leaves or sends another one. Kafka never answers it.',
    matches: (_, kafka, millrace) =>
      millrace.startsWith(kafka) &&
      /^(; answer to \d+: \{errorCode=(25|27) [^;]*)+$/.test(millrace.slice(kafka.length)),
  },
  {
    sentence: 'A member whose request Kafka never answers sends no other one there.',
    changesState: true,
    matches: (_, kafka) => kafka === 'is waiting',
  },
  {
    sentence: 'A deleted and a created topic start a new assignment at once; in Kafka with the next heartbeat.',
    changesState: true,
    matches: ({ action }, kafka, millrace) => {
      const ahead = epochsAhead(kafka, millrace)
      return action === 'consumerJoin' && ahead > 0 && ahead % 2 === 0
    },
  },
  {
    sentence:
      'A group that becomes a classic one keeps the partitions that its members own; in Kafka those of the target assignment.',
    matches: ({ action }, kafka, millrace) =>
      action === 'describeGroup' &&
      kafka.includes('groupState=PreparingRebalance') &&
      withoutClassicAssignment(kafka) === withoutClassicAssignment(millrace),
  },
  {
    sentence: 'A member of the newer protocol that a classic group refuses does not disturb a member that waits there.',
    changesState: true,
    matches: ({ action }, kafka, millrace) =>
      action === 'consumerJoin' && millrace.startsWith('{errorCode=69 ') && kafka.startsWith(`${millrace}; answer to `),
  },
  {
    sentence:
      'A producer that another instance has replaced does not get the epoch of that one when it ends a transaction.',
    changesState: true,
    matches: ({ action, chosen }, kafka, millrace, earlier) =>
      action === 'endTransaction' &&
      chosen['version'] === 5 &&
      millrace.startsWith('{errorCode=90 ') &&
      isFirstAnswerOf(/^(initProducer|timeOut)$/, kafka, earlier),
  },
  {
    sentence: 'A repeated InitProducerId gets the same answer from another coordinator, too.',
    changesState: true,
    matches: ({ action }, kafka, millrace) =>
      action === 'initProducer' && kafka.startsWith('{errorCode=90 ') && millrace.startsWith('{producerId='),
  },
  {
    sentence: 'Kafka has failed with an internal error.',
    changesState: true,
    matches: (_, kafka) => /errorCode=-1\b/.test(kafka),
  },
  {
    sentence: 'A member of the newer protocol that missed an answer gets its assignment again.',
    matches: ({ action, chosen }, kafka, millrace) =>
      action === 'consumerReport' &&
      chosen['epoch'] === 'before' &&
      kafka === millrace.replace(/assignment=\d+/, 'assignment=null'),
  },
  {
    sentence: 'A static member of the newer protocol may repeat its first heartbeat.',
    changesState: true,
    matches: ({ action, chosen }, kafka) =>
      action === 'consumerJoin' && chosen['slot'] === 3 && kafka.startsWith('{errorCode=111 '),
  },
  {
    sentence: 'A member that joins without topics raises the epoch of its group, too.',
    changesState: true,
    matches: ({ action, chosen }, kafka, millrace) =>
      action === 'consumerJoin' &&
      chosen['topics'] === '' &&
      ![kafka, millrace].some((answer) => answer.startsWith('{errorCode')),
  },
]

/** Whether the responses show a rebalance of a classic group in Kafka, and none in Millrace. */
function rebalancesOnlyInKafka(kafka: string, millrace: string, action: string): boolean {
  switch (action) {
    case 'describeGroup':
    case 'listGroups':
      return kafka.includes('groupState=PreparingRebalance') && /groupState=(CompletingRebalance|Stable)/.test(millrace)
    case 'sync':
    case 'heartbeat':
      return kafka.startsWith('{errorCode=27') && !millrace.includes('errorCode')
    case 'join':
      return (
        millrace.startsWith('{generationId=') && (kafka === 'waits' || generationOf(kafka) > generationOf(millrace))
      )
    default:
      // After a member leaves, Kafka returns REBALANCE_IN_PROGRESS to the members that are waiting for an assignment.
      return action === 'leave' && kafka.startsWith(`${millrace}; answer to `) && kafka.includes('{errorCode=27 ')
  }
}

function generationOf(joined: string): number {
  return Number(/^\{generationId=(\d+)/.exec(joined)?.[1])
}

/**
 * Strips the parts of a response that depend on the assignor's choices. That includes the member epoch, because it
 * advances immediately only if the new assignment takes no partition away from the member.
 */
function withoutAssignment(text: string, action: string): string {
  const rest = text.replace(/ (assignment|targetAssignment)=(\d+|null)/g, '')
  return action === 'consumerReport' ? rest.replace(/memberEpoch=[1-9]\d*/, '') : rest
}

/** Returns Millrace's member epoch minus Kafka's, or NaN if either response lacks an epoch. */
function epochsAhead(kafka: string, millrace: string): number {
  const epochOf = (text: string): number => Number(/^\{memberId=\w+ memberEpoch=(\d+)/.exec(text)?.[1])
  return epochOf(millrace) - epochOf(kafka)
}

function withoutClassicAssignment(text: string): string {
  return text.replace(/ memberAssignment=[^}]*/g, '')
}

function withoutAssignor(text: string): string {
  return text.replace(/ (assignorName=\w+|(assignment|targetAssignment)=\d+)/g, '')
}

function withoutTarget(text: string): string {
  return text.replace(/ (groupState=\w+|assignmentEpoch=\d+|targetAssignment=\d+)/g, '')
}

export function allowedFor(step: Step, kafka: string, millrace: string, earlier: readonly Answered[]): Allowed | null {
  return ALLOWED.find((allowed) => allowed.matches(step, kafka, millrace, earlier)) ?? null
}
