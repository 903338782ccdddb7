/** An error response from the schema registry. */
export class RegistryError extends Error {
  override readonly name = 'RegistryError'
  /** The status of the HTTP response. */
  readonly status: number
  /**
   * The registry's error code, such as 40401 for an unknown subject. If the response has no error code, this is the
   * HTTP status.
   */
  readonly code: number
  /**
   * Whether the same request may succeed later. True if the registry was busy or unavailable, and also if access was
   * denied, because permissions can change.
   */
  readonly retriable: boolean
  /**
   * Whether the registry responded with 401 or 403. If so, `isAuthorizationError` is true. The client does not retry
   * such a request itself, even though `retriable` is true.
   */
  readonly accessDenied: boolean
  readonly fix: string | null

  constructor(what: string, status: number, code: number, detail: string) {
    super(`${what}: the schema registry rejected the request: ${detail}`)
    this.status = status
    this.code = code
    this.accessDenied = isForbidden(status)
    // Mark denied access as retriable. Applications take a non-retriable error to mean a bad record and skip that
    // record, so an expired password would make them lose data.
    this.retriable = isTemporary(status) || this.accessDenied
    this.fix = fixFor(status, code)
  }
}

/**
 * Whether an HTTP status means that the registry or its proxy is busy or starting, rather than that the request is
 * wrong.
 */
export function isTemporary(status: number): boolean {
  return status === 408 || status === 429 || status >= 500
}

export function isForbidden(status: number): boolean {
  return status === 401 || status === 403
}

const DELETED = 'It is already soft-deleted. To remove it permanently, delete it with `permanent: true`.'
const NOT_DELETED = 'Delete it without `permanent` first.'

/** Advice for registry error codes whose HTTP status is not specific enough. */
const FIXES: Readonly<Partial<Record<number, string>>> = {
  40403: 'Check that `url` points to the registry with which the record was written.',
  40404: DELETED,
  40405: NOT_DELETED,
  40406: DELETED,
  40407: NOT_DELETED,
  42203: 'Use NONE, BACKWARD, FORWARD or FULL; all but NONE also with _TRANSITIVE at the end.',
  42206: 'Delete the schemas that refer to it first.',
}

function fixFor(status: number, code: number): string | null {
  if (status === 401) return 'Check the credentials: `connection` or `auth` of schemaRegistry.'
  if (status === 403) return 'Ask an administrator to grant this user the permission.'
  if (status === 409)
    return 'Change the schema so that it is compatible, for example by giving new fields a default, or lower the level with admin.setCompatibility().'
  const fix = FIXES[code]
  if (fix !== undefined) return fix
  if (status === 404)
    return 'Register the schema first: pass it as `schema`, without `register: false`. Check that `url` is complete: some registries serve this API under a path.'
  if (status === 422) return 'Correct the schema as described in the message.'
  return isTemporary(status) ? 'Retry later, and check the registry log.' : null
}

/** A value or its bytes do not match the schema, or a schema cannot be used. */
export class SchemaError extends Error {
  override readonly name = 'SchemaError'
  readonly retriable = false
  readonly fix: string

  constructor(message: string, fix: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.fix = fix
  }
}

/** The bytes of a record do not match their schema. Unlike the message, `summary` never quotes the record. */
export class PayloadError extends SchemaError {
  readonly summary: string

  constructor(error: Pick<SchemaError, 'message' | 'fix' | 'cause'>, summary: string) {
    super(error.message, error.fix, error.cause)
    this.summary = summary
  }
}

/** Resolves with `fallback` if the registry responds that something does not exist. */
export function unlessMissing<T, F>(request: Promise<T>, fallback: F): Promise<T | F> {
  return request.catch((error: unknown) => {
    if (error instanceof RegistryError && error.status === 404) return fallback
    throw error
  })
}
