import { ErrorCode, errorName, parseAddress } from '@millrace/base'
import {
  BatchError,
  CertificateError,
  ClosedError,
  ConnectionError,
  KafkaError,
  MillraceError,
  ProtocolError,
  TimeoutError,
} from '@millrace/client'
import {
  KafkaJSConnectionClosedError,
  KafkaJSConnectionError,
  KafkaJSNonRetriableError,
  KafkaJSProtocolError,
  KafkaJSRequestTimeoutError,
  KafkaJSSASLAuthenticationError,
} from './errors.ts'
import { timedOutRequest } from './request-events.ts'

/** The old names of error codes that Kafka has renamed. Applications still compare `error.type` with the old names. */
const FORMER_NAMES: Readonly<Partial<Record<number, string>>> = {
  [ErrorCode.UNKNOWN_SERVER_ERROR]: 'UNKNOWN',
  [ErrorCode.NOT_LEADER_OR_FOLLOWER]: 'NOT_LEADER_FOR_PARTITION',
  [ErrorCode.COORDINATOR_LOAD_IN_PROGRESS]: 'GROUP_LOAD_IN_PROGRESS',
  [ErrorCode.COORDINATOR_NOT_AVAILABLE]: 'GROUP_COORDINATOR_NOT_AVAILABLE',
  [ErrorCode.NOT_COORDINATOR]: 'NOT_COORDINATOR_FOR_GROUP',
}

/**
 * Programs match on these words of KafkaJS's messages, so they must stay. Other codes keep the native client's more
 * specific message.
 */
const MESSAGES: Readonly<Partial<Record<number, string>>> = {
  [ErrorCode.OFFSET_OUT_OF_RANGE]: 'The offset is not within the range of the partition',
  [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]: 'This server does not host this topic-partition',
  [ErrorCode.MESSAGE_TOO_LARGE]: 'A batch is larger than the max message size of its topic',
  [ErrorCode.INVALID_TOPIC_EXCEPTION]: 'The request names an invalid topic',
  [ErrorCode.ILLEGAL_GENERATION]: 'The generation id is not valid',
  [ErrorCode.UNKNOWN_MEMBER_ID]: 'The coordinator is not aware of this member',
  [ErrorCode.REBALANCE_IN_PROGRESS]: 'The group is rebalancing',
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED]: 'Not authorized to access topics',
  [ErrorCode.GROUP_AUTHORIZATION_FAILED]: 'Not authorized to access group',
  [ErrorCode.TOPIC_ALREADY_EXISTS]: 'Topic with this name already exists',
  [ErrorCode.INVALID_PARTITIONS]: 'Number of partitions is invalid',
  [ErrorCode.INVALID_REPLICA_ASSIGNMENT]: 'Replica assignment is invalid',
}

/** The codes that applications expect to be `retriable`. */
const RETRIABLE: ReadonlySet<number> = new Set([
  2, 3, 5, 6, 7, 9, 13, 14, 15, 16, 19, 20, 41, 51, 56, 70, 71, 72, 74, 75, 78, 80, 83, 84, 88,
])

/** The error for one of Kafka's error codes. */
export function protocolError(errorCode: number, message?: string): KafkaJSProtocolError {
  // Report PRODUCER_FENCED as INVALID_PRODUCER_EPOCH, as brokers do for the old request versions that KafkaJS uses.
  const code = errorCode === ErrorCode.PRODUCER_FENCED ? ErrorCode.INVALID_PRODUCER_EPOCH : errorCode
  const type = FORMER_NAMES[code] ?? errorName(code)
  return new KafkaJSProtocolError({
    type,
    code,
    retriable: RETRIABLE.has(code),
    message: MESSAGES[code] ?? message ?? type,
  })
}

/**
 * Converts an error of the native client to a KafkaJS error. The original message is kept in `detail`, and the
 * suggested remedy in `fix`. Other errors are returned unchanged.
 */
export function toKafkaJSError(error: unknown, nativeError = error): Error {
  if (error instanceof BatchError || (error instanceof TimeoutError && error.cause))
    return toKafkaJSError(error.cause, nativeError)
  const translated = translate(error)
  if (translated === null) return error as Error
  const { message: detail, fix } = error as KafkaError
  return Object.assign(withNativeError(translated, nativeError), { detail, fix })
}

/** Links an error to its equivalent in the native client, which determines its scope. */
export function withNativeError(error: Error, nativeError: unknown): Error {
  return Object.defineProperty(error, 'nativeError', { value: nativeError, configurable: true })
}

function translate(error: unknown): Error | null {
  if (error instanceof KafkaError)
    return error.code === ErrorCode.SASL_AUTHENTICATION_FAILED
      ? authenticationError(error)
      : protocolError(error.code, error.message)
  if (error instanceof TimeoutError) return timeoutError(error)
  if (error instanceof ConnectionError) return connectionError(error)
  if (error instanceof CertificateError || error instanceof ProtocolError)
    return new KafkaJSConnectionError(`Connection error: ${error.message}`)
  if (error instanceof ClosedError || error instanceof MillraceError) return new KafkaJSNonRetriableError(error)
  return null
}

/**
 * Builds an authentication error with the prefix that applications match on, such as
 * `SASL SCRAM SHA512 authentication failed`.
 */
function authenticationError({ message }: KafkaError): Error {
  const mechanism = / with (PLAIN|OAUTHBEARER|SCRAM-SHA-\d+)/.exec(message)?.[1]?.replace('-SHA-', ' SHA')
  return new KafkaJSSASLAuthenticationError(mechanism ? `SASL ${mechanism} authentication failed: ${message}` : message)
}

function timeoutError(error: TimeoutError): Error {
  const { connection } = error
  if (connection?.wasConnected === false)
    return new KafkaJSConnectionError('Connection timeout', { broker: connection.broker })
  const request = timedOutRequest(error)
  if (request === undefined) return new KafkaJSRequestTimeoutError(error)
  const { apiName, apiKey, apiVersion, ...details } = request
  return new KafkaJSRequestTimeoutError(`Request ${apiName}(key: ${apiKey}, version: ${apiVersion}) timed out`, details)
}

function connectionError(error: ConnectionError): Error {
  const { connection, systemCode: code, cause } = error
  if (cause instanceof KafkaJSSASLAuthenticationError || cause instanceof KafkaJSConnectionError) return cause
  const address = parseAddress(connection?.broker ?? '')
  if (address !== null && connection?.wasConnected === true && code === undefined && cause === undefined)
    return new KafkaJSConnectionClosedError('Closed connection', address)
  const reason = error.message.replace(`could not connect to ${connection?.broker}: `, '')
  return new KafkaJSConnectionError(`Connection error: ${reason}`, {
    ...(connection && { broker: connection.broker }),
    ...(code && { code }),
  })
}
