import { ErrorCode, errorName, isRetriable, missingTopicFix, NO_CONTROLLER_FIX } from '@millrace/base'
import { isRetriableCode, type Reaction, reactionTo } from './error-reactions.ts'
import type { SentRecord } from './records/record.ts'

/** The base class of the errors with which a request, a send or a transaction fails. */
export class ClientError extends Error {
  /** Set on the error of a send. If it is true, the record may be in the topic, so a resend may duplicate it. */
  declare readonly maybeWritten?: boolean
  /** True on the error of a transaction whose outcome is unknown. `producer.wasCommitted` finds it out. */
  declare readonly maybeCommitted?: boolean
}

/** An error that a broker returned. `code` is Kafka's error code, `fix` suggests a remedy. */
export class KafkaError extends ClientError {
  override readonly name = 'KafkaError'
  readonly code: ErrorCode
  /** The name of the code, e.g. `UNKNOWN_TOPIC_OR_PARTITION`. */
  readonly codeName: string
  /** Whether the same request may succeed later. The client has already retried it within its timeouts. */
  readonly retriable: boolean
  /** What to do about the error; null if there is no general advice. */
  readonly fix: string | null

  constructor(code: ErrorCode, what: string, detail: string | null = null) {
    super(`${what}: ${detail ?? explanation(code)}`)
    this.code = code
    this.codeName = errorName(code)
    this.retriable = isRetriableCode(code)
    this.fix = FIXES[code] ?? null
  }
}

/** The `KafkaError` of a record that names a partition which its topic does not have. */
export class InvalidPartitionError extends KafkaError {}

/** The `KafkaError` of a lookup or a send that did not find its topic. */
export class MissingTopicError extends KafkaError {
  declare readonly topic: string

  constructor(topic: string, detail: string, what = `topic ${topic}`) {
    super(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, what, detail)
    Object.defineProperty(this, 'topic', { value: topic })
  }
}

/** No broker could be reached, or a connection was lost. In the second case the request may have been executed. */
export class ConnectionError extends ClientError {
  override readonly name = 'ConnectionError'
  /** The connection that failed, if the error is about one. `broker` is `host:port`. */
  declare readonly connection?: { readonly broker: string; readonly wasConnected: boolean }
  /** The code of the socket's error, such as `ECONNREFUSED`. */
  declare readonly systemCode?: string
  readonly retriable: boolean = true
  readonly fix: string =
    'Check that the cluster is running, and that this machine can connect to the addresses in advertised.listeners of its brokers.'
}

/** A call did not complete in time. `cause` is the error of the last attempt, if there was one. */
export class TimeoutError extends ClientError {
  override readonly name = 'TimeoutError'
  /** The connection that timed out, if the error is about one. */
  declare readonly connection?: ConnectionError['connection']
  readonly retriable = true
  readonly fix: string = 'Check that the cluster is healthy, or increase the timeout in the message.'
}

/** The `TimeoutError` of a transaction that the cluster has aborted. */
export class TransactionTimeoutError extends TimeoutError {}

/** The peer does not follow Kafka's protocol. The connection was closed. */
export class ProtocolError extends ClientError {
  override readonly name = 'ProtocolError'
  readonly retriable = false
  readonly fix: string

  constructor(message: string, fix = WRONG_ADDRESS) {
    super(message)
    this.fix = fix
  }
}

const WRONG_ADDRESS =
  'Check that the address belongs to a Kafka listener. If that uses TLS, set tls (security.protocol in a properties file).'

/** The client, producer or consumer was closed before the call or during it. */
export class ClosedError extends ClientError {
  override readonly name = 'ClosedError'
  readonly retriable = false
  readonly fix: string = 'Close it only after its last use, or create a new one.'
}

/**
 * A call's signal was aborted before the call completed. `cause` is the signal's reason. If `send` rejects with this
 * error, the record was not written.
 */
export class AbortError extends ClientError {
  override readonly name = 'AbortError'
  readonly code = 'ABORT_ERR'
  readonly retriable = false
  readonly fix = null

  constructor(what: string, signal: AbortSignal) {
    super(`${what}: the signal was aborted`, { cause: signal.reason })
  }
}

/** Why a record was not acknowledged. */
export interface SendError extends Error {
  readonly retriable?: boolean
  readonly fix?: string | null
  /** Whether the record may still be in the topic, because the outcome of a write attempt is unknown. */
  readonly maybeWritten: boolean
}

/** Sets `maybeWritten` on an error. */
export function sendError(error: Error, maybeWritten: boolean): SendError {
  // The batches of one request can share an error object, so never change `maybeWritten` from true back to false. Like
  // `cause`, the property is not enumerable, so it does not affect equality checks.
  const value = maybeWritten || (error as Partial<SendError>).maybeWritten === true
  return Object.defineProperty(error, 'maybeWritten', { value, configurable: true }) as SendError
}

/** Some items of a multi-item call failed. The others succeeded. `cause` is the first error. */
export class BatchError extends ClientError {
  override readonly name: string = 'BatchError'
  /** Whether all items that failed may succeed later. */
  readonly retriable: boolean
  /** The outcome for each item, in input order: either an `Error` or the item's result. */
  readonly outcomes: readonly unknown[]
  readonly fix: string | null

  constructor(what: string, outcomes: readonly unknown[], problem = 'failed') {
    const failures = outcomes.filter((outcome) => outcome instanceof Error)
    const first = failures[0] as Error & { readonly fix?: string | null }
    super(`${failures.length} of ${outcomes.length} ${what} ${problem}; first error: ${first.message}`, {
      cause: first,
    })
    this.outcomes = outcomes
    this.retriable = failures.every(isRetriable)
    this.fix = first.fix ?? null
  }
}

/** The `BatchError` of `sendAll`: some records were not acknowledged. */
export class SendAllError extends BatchError {
  override readonly name = 'SendAllError'
  declare readonly outcomes: readonly (SentRecord | SendError)[]
  /** Whether any of the records is or may be in its topic, so that repeating the whole call may duplicate it. */
  declare readonly maybeWritten: boolean

  constructor(outcomes: readonly (SentRecord | Error)[]) {
    super('records', outcomes, 'were not acknowledged')
    const maybeWritten = this.outcomes.some((outcome) => !(outcome instanceof Error) || outcome.maybeWritten)
    sendError(this, maybeWritten)
  }
}

/**
 * Whether the error is marked as non-retriable. Foreign errors, such as those of `fetch`, are unmarked and assumed to
 * be retriable.
 */
export function isFinal(error: unknown): boolean {
  return (error as { readonly retriable?: unknown } | null | undefined)?.retriable === false
}

/** Whether background work, such as fetching, continues after an error. */
export function mayContinue(error: unknown): boolean {
  if (isRetriable(error)) return true
  return error instanceof KafkaError && CONTINUING.has(reactionTo(error.code))
}

/** Whether the broker lacks the API, or has its feature disabled. */
export function isUnsupported(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION
}

const CONTINUING: ReadonlySet<Reaction> = new Set<Reaction>(['continue', 'rebalance', 'join'])

function explanation(code: ErrorCode): string {
  return errorName(code)
    .toLowerCase()
    .replaceAll('_', ' ')
    .replace(/ exception$/, '')
}

const FIXES: Readonly<Partial<Record<number, string>>> = {
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]: `Check the topic and its partitions: millrace topic describe NAME. ${missingTopicFix('NAME')}.`,
  [ErrorCode.TOPIC_ALREADY_EXISTS]: 'Choose another name, or use the existing topic.',
  [ErrorCode.INVALID_PARTITIONS]:
    'Use a partition count within the limit in the message. The count of a topic can only be increased.',
  [ErrorCode.INVALID_REPLICATION_FACTOR]: 'Use at most as many replicas as there are brokers.',
  [ErrorCode.INVALID_CONFIG]: 'Correct the setting as described in the message.',
  [ErrorCode.INVALID_TIMESTAMP]:
    'Use milliseconds since the Unix epoch, within the limits message.timestamp.before.max.ms and message.timestamp.after.max.ms of the topic.',
  [ErrorCode.INVALID_RECORD]:
    'Correct the record. A compacted topic requires a key, and a topic with schema validation requires a registered schema.',
  [ErrorCode.NOT_ENOUGH_REPLICAS]:
    'Start the missing brokers: fewer replicas are in sync than min.insync.replicas requires.',
  [ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND]:
    'Start the missing brokers. The record was written, but not to enough replicas, so sending it again may duplicate it.',
  [ErrorCode.LEADER_NOT_AVAILABLE]:
    'Start the brokers that have the partition: none of its replicas can become leader now.',
  [ErrorCode.MESSAGE_TOO_LARGE]: 'Raise max.message.bytes of the topic, or send smaller records.',
  [ErrorCode.RECORD_LIST_TOO_LARGE]: 'Raise segment.bytes of the topic, or send smaller records.',
  [ErrorCode.OFFSET_OUT_OF_RANGE]:
    'Read from "earliest" or "latest", or set onOutOfRange: the log has no such offset. "earliest" may repeat records, and "latest" may skip some.',
  [ErrorCode.INVALID_TOPIC_EXCEPTION]: 'Use a name with 1 to 249 of the characters a-z, A-Z, 0-9, ".", "_" and "-".',
  [ErrorCode.GROUP_ID_NOT_FOUND]: 'List the groups: millrace group list.',
  [ErrorCode.INVALID_GROUP_ID]: 'Check the group name and its length.',
  [ErrorCode.NON_EMPTY_GROUP]:
    'Stop its consumers first (millrace group describe NAME --members lists them), or wait until their sessions time out.',
  [ErrorCode.UNKNOWN_MEMBER_ID]:
    'Stop the consumers of the group first, or wait until their sessions time out: offsets can be changed only for a group without members.',
  [ErrorCode.INVALID_SESSION_TIMEOUT]:
    'Choose a session timeout between group.min.session.timeout.ms and group.max.session.timeout.ms of the brokers.',
  [ErrorCode.INCONSISTENT_GROUP_PROTOCOL]: 'Give all members of the group the same assignor, or use another group.',
  [ErrorCode.GROUP_MAX_SIZE_REACHED]:
    'Start fewer members, or raise group.max.size of the brokers. If the group is new, the broker has no memory for more groups: delete idle ones with millrace group prune.',
  [ErrorCode.FENCED_INSTANCE_ID]: 'Give each member a unique instance id: another one has joined with this id.',
  [ErrorCode.INVALID_TRANSACTION_TIMEOUT]:
    'Choose a transaction timeout of at most transaction.max.timeout.ms of the brokers.',
  [ErrorCode.TRANSACTIONAL_ID_NOT_FOUND]: 'List the transactional ids: millrace transaction list.',
  [ErrorCode.PRODUCER_FENCED]: 'Give each running producer a unique transactionalId.',
  [ErrorCode.GROUP_SUBSCRIBED_TO_TOPIC]: 'Stop the consumers of this group that read the topic first.',
  [ErrorCode.COORDINATOR_NOT_AVAILABLE]:
    'Check that the brokers are running and that the partitions of __consumer_offsets have leaders.',
  [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS]: 'Retry shortly: the coordinator is still loading its groups.',
  [ErrorCode.UNSUPPORTED_COMPRESSION_TYPE]: 'Use another codec, such as lz4: this broker does not support this one.',
  [ErrorCode.UNSUPPORTED_VERSION]:
    'Use brokers of Apache Kafka 2.8 or newer, or of the same version as this client. A managed service may not offer this feature, or only in another tier.',
  [ErrorCode.NOT_CONTROLLER]: `An election takes only about a second. If this persists: ${NO_CONTROLLER_FIX}`,
  [ErrorCode.SASL_AUTHENTICATION_FAILED]:
    'Check the user name and the password, or the token, and that the user has credentials for this mechanism: millrace user list.',
  [ErrorCode.UNSUPPORTED_SASL_MECHANISM]:
    'Choose a mechanism of the listener in sasl.mechanism, or enable this one in sasl.enabled.mechanisms of the brokers.',
  [ErrorCode.ILLEGAL_SASL_STATE]: 'Connect to a listener with SASL, or remove the option sasl.',
  [ErrorCode.SECURITY_DISABLED]: 'Use a cluster with an authorizer (authorizer.class.name in Apache Kafka).',
  [ErrorCode.UNKNOWN_SERVER_ERROR]: 'See the broker log.',
}
