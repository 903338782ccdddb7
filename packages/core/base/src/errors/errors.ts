/** The error code of a {@link MillraceError}, for handling errors programmatically. */
export type MillraceErrorCode =
  | 'CONFIG_INVALID'
  | 'DIRECTORY_FOREIGN'
  | 'DIRECTORY_LOCKED'
  | 'IO_FAILED'
  | 'PORT_TAKEN'
  | 'PROTOCOL_VIOLATION'
  | 'REQUEST_REFUSED'
  | 'STORE_DAMAGED'
  | 'TIMED_OUT'
  | 'UNREACHABLE'

export interface MillraceErrorDetails {
  /** Whether the same call may succeed later. Default false. */
  readonly retriable?: boolean
  /** The underlying error, which becomes the `cause` of this one. */
  readonly cause?: unknown
  /** The suggested fix, as a sentence. */
  readonly fix?: string
}

/**
 * An operational error that a user or operator can handle, such as an invalid setting or a failed disk. Bugs throw
 * `BrokenInvariant` instead.
 */
export class MillraceError extends Error {
  override readonly name = 'MillraceError'
  readonly code: MillraceErrorCode
  readonly retriable: boolean
  readonly fix: string | null

  constructor(code: MillraceErrorCode, message: string, details: MillraceErrorDetails = {}) {
    super(message, details.cause === undefined ? undefined : { cause: details.cause })
    this.code = code
    this.retriable = details.retriable ?? false
    this.fix = details.fix ?? null
  }
}

/**
 * Whether an error is retriable, meaning that the same call may succeed later. Any error, including one from a plugin,
 * can declare this with the property `retriable: true`.
 */
export function isRetriable(error: unknown): boolean {
  return (error as { readonly retriable?: unknown } | null | undefined)?.retriable === true
}

/**
 * The errors of disks and sockets that callers distinguish. `EIO` means that the device failed or the data is damaged;
 * `EOTHER` is any other error.
 */
export type IoErrorCode =
  | 'ENOENT'
  | 'EEXIST'
  | 'ENOSPC'
  | 'EIO'
  | 'EROFS'
  | 'EMFILE'
  | 'ENOMEM'
  | 'EAGAIN'
  | 'EBUSY'
  | 'EACCES'
  | 'EADDRINUSE'
  | 'ECLOSED'
  | 'EOTHER'

/**
 * Whether the error is a transient lack of a resource (disk space, file descriptors, memory, or a file in use), so that
 * the call can be retried. This does not apply to fsync: a failed fsync is never retried.
 */
export function isResourceShortage({ code }: { readonly code: IoErrorCode }): boolean {
  return code === 'ENOSPC' || code === 'EMFILE' || code === 'ENOMEM' || code === 'EAGAIN' || code === 'EBUSY'
}

/**
 * Adds the error code and the path to a message. Each is omitted if the message already contains it, as messages from
 * the operating system do.
 */
function withCodeAndPath(message: string, code: IoErrorCode, path: string): string {
  const coded = message.includes(code) ? message : `${message} (${code})`
  return coded.includes(path) ? coded : `${coded} ${path}`
}

/** A failed disk or socket operation. */
export class IoError extends Error {
  override readonly name = 'IoError'
  readonly code: IoErrorCode
  readonly path: string

  constructor(code: IoErrorCode, path: string, message: string, cause?: unknown) {
    super(withCodeAndPath(message, code, path), cause === undefined ? undefined : { cause })
    this.code = code
    this.path = path
  }
}

/** The message of anything that was thrown. */
export function errorMessage(error: unknown): string {
  return error instanceof Error ? error.message : String(error)
}
