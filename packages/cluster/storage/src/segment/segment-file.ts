import { type Done, type File, IoError } from '@millrace/base'

/** A log is damaged: its bytes contradict what was written, or cannot be read. */
export class LogDamage extends IoError {
  constructor(path: string, message: string, cause?: IoError) {
    super('EIO', path, message, cause)
  }
}

/** A part of a segment failed to read twice: the disk fails, or the file is shorter than it was, or is gone. */
export class Unreadable extends LogDamage {
  /** `cause` is null for a file that ends too early. */
  constructor(path: string, at: number, cause: IoError | null) {
    const problem = cause === null ? 'the file is shorter than expected' : `the file cannot be read: ${cause.message}`
    super(path, `${problem}, from byte ${at} on`, cause ?? undefined)
  }
}

/** Fills `into` with bytes that a segment must have. Fails with {@link Unreadable}, or with an error unrelated to the file, such as a shortage. */
export function readSegment(file: File, at: number, into: Uint8Array, done: Done<void>): void {
  const attempt = (isLast: boolean): void =>
    file.read(at, into, (error, count) => {
      if (error === null ? count === into.length : error.code !== 'EIO') return done(error)
      if (isLast) done(new Unreadable(file.path, at, error))
      else attempt(true)
    })
  attempt(false)
}

/** Reads up to the end of the file, synchronously. Throws {@link Unreadable} or another `IoError`. */
export function readSegmentNow(file: File, at: number, into: Uint8Array): number {
  for (let isLast = false; ; isLast = true)
    try {
      return file.readNow(at, into)
    } catch (error) {
      if (!(error instanceof IoError) || error.code !== 'EIO') throw error
      if (isLast) throw new Unreadable(file.path, at, error)
    }
}

/** Whether the opening of a segment's file has failed because of the file. The second time it is {@link Unreadable}. */
export function isLostFile(error: IoError | null): boolean {
  return error !== null && !(error instanceof LogDamage) && (error.code === 'EIO' || error.code === 'ENOENT')
}
