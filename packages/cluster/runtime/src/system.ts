// Describes how operating systems differ, as seen through Node and libuv. Other code checks these capabilities, never
// the name of the system.
import type { IoErrorCode } from '@millrace/base'

/** The capabilities of an operating system. */
export interface System {
  readonly name: 'linux' | 'macos' | 'windows'
  /**
   * Whether a write with O_DSYNC is on disk when it returns. macOS leaves the data in the drive's cache, and Node has
   * no such flag on Windows. On both, libuv's `fdatasync` flushes the cache (with F_FULLFSYNC and FlushFileBuffers).
   */
  readonly syncsOnWrite: boolean
  /** Whether a process can turn off the kernel's readahead for a file, and count the bytes it reads from devices. */
  readonly controlsReadahead: boolean
  /** Whether an open file can be opened again with O_DIRECT, through /proc. */
  readonly hasDirectIo: boolean
  /** Whether a large file is removed in steps, by truncating it after it has lost its name. */
  readonly removesGradually: boolean
  /** Whether a file or directory can be synced only through a descriptor that is open for writing. */
  readonly syncNeedsWriteAccess: boolean
  /**
   * The error codes that mean that a file system cannot sync directories. File names then rely on the file system's
   * journal for durability.
   */
  readonly noDirectorySync: readonly string[]
  /**
   * Whether an open file prevents replacing that file or renaming its directory. Virus scanners can cause this too, by
   * opening newly written files.
   */
  readonly openFilesBlockRenames: boolean
  /**
   * Whether the default file system is case-insensitive. Regardless of this flag, nodes always allow for
   * case-insensitive file names, because any operating system can mount such a file system.
   */
  readonly ignoresCase: boolean
  /**
   * Whether a synced LevelDB write reaches the disk. On macOS, LevelDB calls a plain `fsync`, which leaves the data in
   * the drive's cache.
   */
  readonly levelFlushesDrive: boolean
  /** Whether LevelDB's errors are localized. They have no codes, so {@link LEVEL_FAILURES} may not recognise them. */
  readonly translatesErrors: boolean
  /**
   * Whether a process can be stopped gracefully, or paused, with a signal. On Windows every signal from another process
   * kills it.
   */
  readonly hasSignals: boolean
  /**
   * The `spawn` options for a background process. Ctrl-C does not reach such a process, but its parent can stop it.
   *
   * `detached` is off on Windows, because a detached process has no console, so each of its children would open a
   * window. The drawback is that Windows kills the process when its parent exits.
   */
  readonly background: { readonly detached: boolean; readonly windowsHide: boolean }
}

const LINUX: System = {
  name: 'linux',
  syncsOnWrite: true,
  controlsReadahead: true,
  hasDirectIo: true,
  removesGradually: true,
  syncNeedsWriteAccess: false,
  noDirectorySync: [],
  openFilesBlockRenames: false,
  ignoresCase: false,
  levelFlushesDrive: true,
  translatesErrors: false,
  hasSignals: true,
  background: { detached: true, windowsHide: false },
}

const MACOS: System = {
  ...LINUX,
  name: 'macos',
  syncsOnWrite: false,
  controlsReadahead: false,
  hasDirectIo: false,
  removesGradually: false,
  ignoresCase: true,
  levelFlushesDrive: false,
}

const WINDOWS: System = {
  name: 'windows',
  syncsOnWrite: false,
  controlsReadahead: false,
  hasDirectIo: false,
  removesGradually: false,
  syncNeedsWriteAccess: true,
  // EISDIR is libuv's name for ERROR_INVALID_FUNCTION.
  noDirectorySync: ['EISDIR', 'EINVAL', 'ENOTSUP', 'EPERM'],
  openFilesBlockRenames: true,
  ignoresCase: true,
  levelFlushesDrive: true,
  translatesErrors: true,
  hasSignals: false,
  background: { detached: false, windowsHide: true },
}

/** The supported systems, by their names. */
export const SYSTEMS: Readonly<Record<System['name'], System>> = { linux: LINUX, macos: MACOS, windows: WINDOWS }

/**
 * Returns the capabilities of the current operating system. Other Unix systems are treated as macOS, which offers fewer
 * guarantees than Linux.
 */
export function currentSystem(): System {
  return process.platform === 'linux' ? LINUX : process.platform === 'win32' ? WINDOWS : MACOS
}

/** The entries that file systems and file managers create in an otherwise empty directory. */
export const SYSTEM_FILES: readonly string[] = [
  'lost+found',
  '.DS_Store',
  '.fseventsd',
  '.Spotlight-V100',
  '.Trashes',
  'desktop.ini',
  'Thumbs.db',
  '$RECYCLE.BIN',
  'System Volume Information',
]

/** The texts in LevelDB errors that indicate an environment error rather than corruption. */
export const LEVEL_FAILURES: readonly (readonly [words: string, code: IoErrorCode])[] = [
  ['Permission denied', 'EACCES'],
  ['No space left', 'ENOSPC'],
  ['Disk quota exceeded', 'ENOSPC'],
  ['File too large', 'ENOSPC'],
  ['Too many open files', 'EMFILE'],
  ['Cannot allocate memory', 'ENOMEM'],
  ['Read-only file system', 'EROFS'],
  // macOS
  ['Disc quota exceeded', 'ENOSPC'],
  ['Operation not permitted', 'EACCES'],
  // Windows
  ['Access is denied', 'EACCES'],
  ['not enough space on the disk', 'ENOSPC'],
  ['The disk is full', 'ENOSPC'],
  ['being used by another process', 'EBUSY'],
]
