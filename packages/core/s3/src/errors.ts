import type { IoErrorCode } from '@millrace/base'

/** An error of the SDK. Network errors have no status. */
export interface S3Error extends Error {
  readonly $metadata?: { readonly httpStatusCode?: number }
}

/**
 * Errors that are transient even with a status such as 400 or 200. S3 detects some errors only after it has begun to
 * respond.
 */
const TRANSIENT = /^(?:InternalError|SlowDown|ServiceUnavailable|RequestTimeout|OperationAborted|Throttl.*)$/
/** STS reports these transient errors with the status 400. */
const TRANSIENT_IN_STS = /^(?:IDPCommunicationError|RequestLimitExceeded|TooManyRequests)(?:Exception)?$/
/** Non-retriable errors that occur before any response, such as invalid settings and untrusted certificates. */
const PERMANENT =
  /^(?:CredentialsProviderError|AbortError|TypeError|RangeError|ERR_INVALID_URL|ERR_TLS_CERT.*|CERT_.*|.*SELF_SIGNED.*|UNABLE_TO_.*)$/
const UNAUTHENTICATED =
  /^(?:InvalidAccessKeyId|SignatureDoesNotMatch|RequestTimeTooSkewed|ExpiredToken|InvalidToken|TokenRefreshRequired)$/
const NO_REGION = 'Region is missing'
const providerErrors = new WeakSet<Error>()

/** Whether the request is retriable. */
export function isRetriable(error: unknown): boolean {
  const { name, message, code = '', $metadata } = error as S3Error & { readonly code?: string }
  if (TRANSIENT.test(name) || TRANSIENT_IN_STS.test(name)) return true
  const status = $metadata?.httpStatusCode
  if (message === NO_REGION) return false
  // An error with a 2xx status means that the response was truncated or did not come from S3.
  if (status === undefined || status < 300) return !PERMANENT.test(name) && !PERMANENT.test(code)
  return (status >= 500 && status !== 501 && status !== 505) || status === 408 || status === 429
}

/** Describes a failed request: the SDK's message alone is sometimes only `UnknownError`. */
export function describeError(error: unknown): string {
  const { name, message, $metadata, code } = error as S3Error & { readonly code?: string }
  const status = $metadata?.httpStatusCode
  return [message || code || name, status === undefined ? null : `(${name}, status ${status})`]
    .filter(Boolean)
    .join(' ')
}

/**
 * Whether S3 says that the object does not exist. A status of 404 alone can also come from a missing bucket or a proxy.
 */
export function isMissing(error: unknown): boolean {
  return (error as S3Error).name === 'NoSuchKey'
}

/** Whether the service does not implement the operation. */
export function isUnsupported(error: unknown): boolean {
  return [405, 501].includes((error as S3Error).$metadata?.httpStatusCode ?? 0)
}

/**
 * Marks an error as coming from a credential provider. Without the mark, an STS error could not be told from an S3
 * error, because both use the same names and HTTP statuses.
 */
export function asProviderError(error: unknown): unknown {
  if (error instanceof Error) providerErrors.add(error)
  return error
}

/**
 * Whether the credentials were rejected or could not be obtained. The HTTP status alone does not distinguish this from
 * a missing permission.
 */
export function isUnauthenticated(error: unknown): boolean {
  return UNAUTHENTICATED.test((error as S3Error).name) || (providerErrors.has(error as S3Error) && !isRetriable(error))
}

/** The code that an `ObjectStore` reports for a failed request. */
export function toIoCode(error: unknown): IoErrorCode {
  const { name, $metadata } = error as S3Error
  const status = $metadata?.httpStatusCode
  // Check for "out of space" errors first, because their HTTP status can look like throttling or a missing permission.
  if (status === 507 || name === 'QuotaExceeded') return 'EOTHER'
  if (status === 401 || status === 403 || name === 'CredentialsProviderError' || isUnauthenticated(error))
    return 'EACCES'
  if (status === 416) return 'EIO'
  return isRetriable(error) ? 'EAGAIN' : 'EOTHER'
}

/**
 * Creates the error for a response that does not prove success. Its `$retryable` field makes the SDK retry the request.
 */
export function invalidResponse(operation: string, problem: string): S3Error {
  const message = `the response to ${operation} ${problem}; check the endpoint and any proxy in front of it`
  return Object.assign(new Error(message), { name: 'InvalidResponse', $retryable: {}, $metadata: {} })
}
