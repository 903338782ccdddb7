import { errorMessage, IoError } from '@millrace/base'
import type { Done, IoErrorCode } from '@millrace/base'

/** Maps the operating system's error names to `IoError` codes. All other names become EOTHER. */
const CODES: ReadonlyMap<string, IoErrorCode> = new Map<string, IoErrorCode>([
  ['ENOENT', 'ENOENT'],
  ['ENOTDIR', 'ENOENT'],
  ['EEXIST', 'EEXIST'],
  ['ENOTEMPTY', 'EEXIST'],
  ['ENOSPC', 'ENOSPC'],
  ['EDQUOT', 'ENOSPC'],
  // Reaching the file size limit of the process or of the file system counts as a full disk.
  ['EFBIG', 'ENOSPC'],
  ['EROFS', 'EROFS'],
  ['EMFILE', 'EMFILE'],
  ['ENFILE', 'EMFILE'],
  ['EACCES', 'EACCES'],
  ['EPERM', 'EACCES'],
  ['ENOMEM', 'ENOMEM'],
  ['EAGAIN', 'EAGAIN'],
  ['EBUSY', 'EBUSY'],
  ['EADDRINUSE', 'EADDRINUSE'],
  ['EIO', 'EIO'],
  // Report these errors as damaged data (EIO). EISDIR means that a directory was found where a file was expected. The
  // others mean that the file system detected corruption. libuv has no names for EBADMSG and EUCLEAN, and reports them
  // as -74 and -117.
  ['EISDIR', 'EIO'],
  ['EILSEQ', 'EIO'],
  ['EBADMSG', 'EIO'],
  ['EUCLEAN', 'EIO'],
  ['Unknown system error -74', 'EIO'],
  ['Unknown system error -117', 'EIO'],
])

/** Turns an error of a system call into an {@link IoError} with the matching code. */
export function ioError(path: string, cause: unknown): IoError {
  if (cause instanceof IoError) return cause
  const message = errorMessage(cause)
  return new IoError(CODES.get(errnoName(cause)) ?? 'EOTHER', path, message, cause)
}

/** The error of a call on a closed file or store. */
export function closedError(path: string): IoError {
  return new IoError('ECLOSED', path, 'already closed')
}

/** Calls `done` with the result of `work`, or with the `IoError` that it throws. Other errors are thrown. */
export function completeWith<T>(done: Done<T>, work: () => T): void {
  let value: T
  try {
    value = work()
  } catch (error) {
    if (!(error instanceof IoError)) throw error
    return done(error, undefined as T)
  }
  done(null, value)
}

function errnoName(cause: unknown): string {
  return typeof cause === 'object' && cause !== null && 'code' in cause ? String(cause.code) : ''
}
