// The KafkaJS error classes. Each `name` is a string literal, because minifiers rename classes.
import type { PartitionMetadata } from './types.ts'

/** A message, or an error whose message is reused. */
type Reason = string | { readonly message: string }

export interface KafkaJSErrorMetadata {
  /** Whether the same call may succeed later. Default true. */
  retriable?: boolean
  /** The underlying error, which becomes the `cause` of this one. */
  cause?: Error | undefined
  /** The topic of the failed call. `KafkaJSError` itself ignores it. */
  topic?: string
  /** The partition of the failed call. `KafkaJSError` itself ignores it. */
  partitionId?: number
  /** The metadata of the failed call's partition. `KafkaJSError` itself ignores it. */
  metadata?: PartitionMetadata
}

/** The base class of the errors of this package. */
export class KafkaJSError extends Error {
  override name = 'KafkaJSError'
  readonly retriable: boolean
  /** True on the error of a commit whose outcome is unknown. KafkaJS does not have this property. */
  declare readonly maybeCommitted?: boolean
  declare readonly helpUrl?: string
  declare readonly cause?: Error

  constructor(reason: Reason = '', { retriable = true, cause }: KafkaJSErrorMetadata = {}) {
    super(messageText(reason), { cause })
    this.retriable = retriable
    // Make `cause` enumerable, because applications log errors as JSON.
    Object.defineProperty(this, 'cause', { enumerable: true })
  }
}

function messageText(reason: Reason): string {
  return typeof reason === 'string' ? reason : reason.message
}

/** An error that a retry would not fix. */
export class KafkaJSNonRetriableError extends KafkaJSError {
  override name = 'KafkaJSNonRetriableError'

  constructor(reason?: Reason, { cause }: Pick<KafkaJSErrorMetadata, 'cause'> = {}) {
    super(reason, { retriable: false, cause })
  }
}

/** An entry of Kafka's table of error codes. */
interface ErrorCodeEntry {
  readonly message: string
  /** Kafka's name of the error, such as `UNKNOWN_TOPIC_OR_PARTITION`. */
  readonly type?: string
  /** Kafka's number of the error. */
  readonly code?: number
  /** Whether the same request may succeed later. Default true. */
  readonly retriable?: boolean
  /** The message of the underlying client's error. */
  readonly detail?: string
  /** A sentence that says what to do about the error. */
  readonly fix?: string | null
}

/** A broker responded with an error code. */
export class KafkaJSProtocolError extends KafkaJSError {
  override name = 'KafkaJSProtocolError'
  /** The name of the code, such as `NOT_LEADER_FOR_PARTITION`. */
  declare readonly type: string
  declare readonly code: number

  constructor(reason: string | ErrorCodeEntry, options: Pick<KafkaJSErrorMetadata, 'retriable'> = {}) {
    const { type, code, retriable, detail, fix }: Partial<ErrorCodeEntry> = typeof reason === 'string' ? {} : reason
    super(reason, { retriable: options.retriable ?? retriable ?? true })
    Object.assign(this, { type, code }, detail && { detail, fix })
  }
}

export interface KafkaJSOffsetOutOfRangeMetadata {
  topic: string
  partition: number
}

/** The partition has no such offset. */
export class KafkaJSOffsetOutOfRange extends KafkaJSProtocolError {
  override name = 'KafkaJSOffsetOutOfRange'
  declare readonly topic: string
  declare readonly partition: number

  constructor(reason: string | ErrorCodeEntry, details?: KafkaJSOffsetOutOfRangeMetadata) {
    super(reason)
    Object.assign(this, details)
  }
}

export interface KafkaJSNumberOfRetriesExceededMetadata {
  retryCount: number
  retryTime: number
}

/** All retries failed. `cause` is the last error. */
export class KafkaJSNumberOfRetriesExceeded extends KafkaJSNonRetriableError {
  override name = 'KafkaJSNumberOfRetriesExceeded'
  declare readonly stack: string
  declare readonly retryCount: number
  declare readonly retryTime: number

  constructor(reason: Reason, details?: KafkaJSNumberOfRetriesExceededMetadata) {
    super(reason, { cause: reason as Error })
    Object.assign(this, details)
  }
}

export interface KafkaJSConnectionErrorMetadata {
  /** `host:port` of the broker whose connection failed. */
  broker?: string
  /** The system's error code, such as `ECONNREFUSED`. */
  code?: string
}

/** A broker could not be reached, or the connection was lost. */
export class KafkaJSConnectionError extends KafkaJSError {
  override name = 'KafkaJSConnectionError'
  declare readonly broker: string
  declare readonly code: string

  constructor(reason: Reason, details?: KafkaJSConnectionErrorMetadata) {
    super(reason)
    Object.assign(this, details)
  }
}

export interface KafkaJSConnectionClosedErrorMetadata {
  host: string
  port: number
}

/** The broker closed the connection. */
export class KafkaJSConnectionClosedError extends KafkaJSConnectionError {
  override name = 'KafkaJSConnectionClosedError'
  declare readonly host: string
  declare readonly port: number

  constructor(reason: Reason, details?: KafkaJSConnectionClosedErrorMetadata) {
    super(reason, details && { broker: `${details.host}:${details.port}` })
    Object.assign(this, details)
  }
}

export interface KafkaJSRequestTimeoutErrorMetadata {
  broker: string
  clientId: string
  correlationId: number
  createdAt: number
  sentAt: number
  pendingDuration: number
}

/** A broker did not respond in time. */
export class KafkaJSRequestTimeoutError extends KafkaJSError {
  override name = 'KafkaJSRequestTimeoutError'
  declare readonly broker: string
  declare readonly clientId: string
  declare readonly correlationId: number
  declare readonly createdAt: number
  declare readonly sentAt: number
  declare readonly pendingDuration: number

  constructor(reason: Reason, details?: KafkaJSRequestTimeoutErrorMetadata) {
    super(reason)
    Object.assign(this, details)
  }
}

/** The metadata of the cluster is missing. */
export class KafkaJSMetadataNotLoaded extends KafkaJSError {
  override name = 'KafkaJSMetadataNotLoaded'
}

export interface KafkaJSTopicMetadataNotLoadedMetadata {
  topic: string
}

/** The metadata of a topic is missing. */
export class KafkaJSTopicMetadataNotLoaded extends KafkaJSMetadataNotLoaded {
  override name = 'KafkaJSTopicMetadataNotLoaded'
  declare readonly topic: string

  constructor(reason: Reason, details?: KafkaJSTopicMetadataNotLoadedMetadata) {
    super(reason)
    Object.assign(this, details)
  }
}

export interface KafkaJSServerDoesNotSupportApiKeyMetadata {
  apiKey: number
  apiName: string
}

/** The broker lacks an API. */
export class KafkaJSServerDoesNotSupportApiKey extends KafkaJSNonRetriableError {
  override name = 'KafkaJSServerDoesNotSupportApiKey'
  declare readonly apiKey: number
  declare readonly apiName: string

  constructor(reason: Reason, details?: KafkaJSServerDoesNotSupportApiKeyMetadata) {
    super(reason)
    Object.assign(this, details)
  }
}

/** Authentication failed. */
export class KafkaJSSASLAuthenticationError extends KafkaJSNonRetriableError {
  override name = 'KafkaJSSASLAuthenticationError'
}

/** This package does not support the call or option. */
export class KafkaJSNotImplemented extends KafkaJSNonRetriableError {
  override name = 'KafkaJSNotImplemented'
}

/** A wait took too long. */
export class KafkaJSTimeout extends KafkaJSNonRetriableError {
  override name = 'KafkaJSTimeout'
}

/** The cluster has no such broker. */
export class KafkaJSBrokerNotFound extends KafkaJSError {
  override name = 'KafkaJSBrokerNotFound'
}

/** The group has no coordinator. */
export class KafkaJSGroupCoordinatorNotFound extends KafkaJSNonRetriableError {
  override name = 'KafkaJSGroupCoordinatorNotFound'
}

/** One topic of `createTopics` failed. */
export class KafkaJSCreateTopicError extends KafkaJSProtocolError {
  override name = 'KafkaJSCreateTopicError'
  readonly topic: string

  constructor(reason: string | ErrorCodeEntry, topic: string) {
    super(reason)
    this.topic = topic
  }
}

/** One partition of `alterPartitionReassignments` failed. */
export class KafkaJSAlterPartitionReassignmentsError extends KafkaJSProtocolError {
  override name = 'KafkaJSAlterPartitionReassignmentsError'
  declare readonly topic?: string
  declare readonly partition?: number

  constructor(reason: string | ErrorCodeEntry, topic?: string, partition?: number) {
    super(reason)
    Object.assign(this, { topic, partition })
  }
}

export interface KafkaJSDeleteGroupsErrorGroups {
  groupId: string
  errorCode: number
  error: KafkaJSError
}

/** Some groups were not deleted. */
export class KafkaJSDeleteGroupsError extends KafkaJSError {
  override name = 'KafkaJSDeleteGroupsError'
  declare readonly groups: { groupId: string; errorCode?: number; error?: KafkaJSProtocolError }[]

  constructor(reason: Reason, groups: KafkaJSDeleteGroupsErrorGroups[] = []) {
    super(reason)
    Object.assign(this, { groups })
  }
}

export interface KafkaJSDeleteTopicRecordsErrorPartition {
  partition: number
  offset: string
  error: KafkaJSError
}

export interface KafkaJSDeleteTopicRecordsErrorTopic {
  topic: string
  partitions: KafkaJSDeleteTopicRecordsErrorPartition[]
}

/** The records of some partitions were not deleted. */
export class KafkaJSDeleteTopicRecordsError extends KafkaJSError {
  override name = 'KafkaJSDeleteTopicRecordsError'
  readonly partitions: KafkaJSDeleteTopicRecordsErrorPartition[]

  constructor({ partitions }: KafkaJSDeleteTopicRecordsErrorTopic) {
    super('Error while deleting records', { retriable: partitions.every(({ error }) => error?.retriable ?? true) })
    this.partitions = partitions
  }
}

/** Several items of a call failed. It is not a `KafkaJSError`. */
export class KafkaJSAggregateError extends Error {
  override name = 'KafkaJSAggregateError'
  readonly errors: (Error | string)[]

  constructor(reason: Reason, errors: (Error | string)[]) {
    super(messageText(reason))
    this.errors = errors
  }
}

// The following errors are never thrown, because the native client handles these conditions. They are exported for
// applications that refer to them.

export interface KafkaJSMemberIdRequiredMetadata {
  memberId: string
}

/** The coordinator requires a new member to rejoin with the member ID that it has assigned. */
export class KafkaJSMemberIdRequired extends KafkaJSProtocolError {
  override name = 'KafkaJSMemberIdRequired'
  declare readonly memberId: string

  constructor(reason: string | ErrorCodeEntry, details?: KafkaJSMemberIdRequiredMetadata) {
    super(reason)
    Object.assign(this, details)
  }
}

export interface KafkaJSStaleTopicMetadataAssignmentMetadata {
  topic: string
  unknownPartitions: PartitionMetadata[]
}

/** An assignment has unknown partitions. */
export class KafkaJSStaleTopicMetadataAssignment extends KafkaJSError {
  override name = 'KafkaJSStaleTopicMetadataAssignment'
  declare readonly topic: string
  declare readonly unknownPartitions: number

  constructor(reason: Reason, details?: KafkaJSStaleTopicMetadataAssignmentMetadata) {
    super(reason)
    Object.assign(this, details)
  }
}

/** No broker is running. */
export class KafkaJSNoBrokerAvailableError extends KafkaJSError {
  override name = 'KafkaJSNoBrokerAvailableError'
}

/** A lock was not acquired in time. */
export class KafkaJSLockTimeout extends KafkaJSTimeout {
  override name = 'KafkaJSLockTimeout'
}

/** A response ends within a record. */
export class KafkaJSPartialMessageError extends KafkaJSNonRetriableError {
  override name = 'KafkaJSPartialMessageError'
}

/** A batch has an unknown format. */
export class KafkaJSUnsupportedMagicByteInMessageSet extends KafkaJSNonRetriableError {
  override name = 'KafkaJSUnsupportedMagicByteInMessageSet'
}

/** An internal assertion failed. */
export class KafkaJSInvariantViolation extends KafkaJSNonRetriableError {
  override name = 'KafkaJSInvariantViolation'
}

/** A 32-bit varint is malformed. */
export class KafkaJSInvalidVarIntError extends KafkaJSNonRetriableError {}

/** A 64-bit varint is malformed. */
export class KafkaJSInvalidLongError extends KafkaJSNonRetriableError {}

/** The set of brokers changed during a fetch. */
export class KafkaJSFetcherRebalanceError extends Error {}
