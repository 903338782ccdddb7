import { type Disk, type Done, type File, IoError } from '@millrace/base'

/** A log is damaged: its bytes contradict what was written, or cannot be read. */
export class CorruptLogError extends IoError {
  constructor(path: string, message: string, cause?: IoError) {
    super('EIO', path, message, cause)
  }
}

/** Reading part of a segment failed twice, because the disk is failing or the file is truncated or missing. */
export class UnreadableError extends CorruptLogError {
  /** `cause` is null for a file that ends too early. */
  constructor(path: string, at: number, cause: IoError | null) {
    const problem = cause === null ? 'the file is shorter than expected' : `the file cannot be read: ${cause.message}`
    super(path, `${problem}, from byte ${at} on`, cause ?? undefined)
  }
}

/**
 * Fills `into` from a range that is expected to exist in the segment file. Fails with {@link UnreadableError} if the
 * range cannot be read in two attempts. Errors unrelated to the file, such as a lack of memory, are passed through.
 */
export function readSegment(file: Pick<File, 'path' | 'read'>, at: number, into: Uint8Array, done: Done<void>): void {
  const attempt = (isLast: boolean): void =>
    file.read(at, into, (error, count) => {
      if (error === null ? count === into.length : error.code !== 'EIO') return done(error)
      if (isLast) done(new UnreadableError(file.path, at, error))
      else attempt(true)
    })
  attempt(false)
}

/** Reads up to the end of the file, synchronously. Throws {@link UnreadableError} or another `IoError`. */
export function readSegmentBlocking(file: File, at: number, into: Uint8Array): number {
  for (let isLast = false; ; isLast = true)
    try {
      return file.readBlocking(at, into)
    } catch (error) {
      if (!(error instanceof IoError) || error.code !== 'EIO') throw error
      if (isLast) throw new UnreadableError(file.path, at, error)
    }
}

/**
 * Whether an open failed because the segment file itself is missing or damaged. A second such failure becomes an
 * {@link UnreadableError}.
 */
export function isLostFile(error: IoError | null): boolean {
  return error !== null && !(error instanceof CorruptLogError) && (error.code === 'EIO' || error.code === 'ENOENT')
}

/** Opens a segment file for reading. Fails with {@link UnreadableError} if two attempts find it missing or damaged. */
export function openSegment(disk: Disk, path: string, done: Done<File>): void {
  disk.open(path, 'read', (first, opened) => {
    if (!isLostFile(first)) return done(first, opened)
    disk.open(path, 'read', (error, file) =>
      done(isLostFile(error) ? new UnreadableError(path, 0, error) : error, file),
    )
  })
}
