// All that differs between operating systems, as Node and libuv show it. The rest of the code asks for a rule, and never for the name of a system.
import type { IoErrorCode } from '@millrace/base'

/** The rules of an operating system. */
export interface System {
  readonly name: 'linux' | 'macos' | 'windows'
  /**
   * Whether a write with O_DSYNC is on disk when it returns. macOS leaves it in the drive's cache, and Node has no such flag on Windows. libuv's
   * `fdatasync` flushes that cache on both: it is F_FULLFSYNC and FlushFileBuffers.
   */
  readonly syncsOnWrite: boolean
  /** Whether a file or folder can be synced only through a descriptor that is open for writing. */
  readonly syncNeedsWriteAccess: boolean
  /** The errors by which a file system says that it has no sync of folders. Only its own journal protects names there. */
  readonly noFolderSync: readonly string[]
  /** Whether an open file cannot be replaced, and its folder cannot be renamed. Virus scanners also open files that have just been written. */
  readonly openFilesBlockRenames: boolean
  /** Whether the usual file system takes names that differ only in case for the same. Nodes expect that everywhere, because any system can mount one. */
  readonly ignoresCase: boolean
  /** Whether a synced write of LevelDB is on disk. On macOS it calls a plain `fsync`, which leaves it in the drive's cache. */
  readonly levelFlushesDrive: boolean
  /** Whether LevelDB's errors are in the language of the user. They have no codes, so {@link LEVEL_FAILURES} may not recognise them. */
  readonly translatesErrors: boolean
  /** Whether a process can be stopped in order, or paused, with a signal. On Windows every signal from another process kills it. */
  readonly hasSignals: boolean
  /**
   * The options of `spawn` for a process that only its parent stops, so not Ctrl-C. On Windows `detached` takes the console away, and each
   * process that such a one starts gets a window. Without it the process is killed when its parent ends.
   */
  readonly background: { readonly detached: boolean; readonly windowsHide: boolean }
}

const LINUX: System = {
  name: 'linux',
  syncsOnWrite: true,
  syncNeedsWriteAccess: false,
  noFolderSync: [],
  openFilesBlockRenames: false,
  ignoresCase: false,
  levelFlushesDrive: true,
  translatesErrors: false,
  hasSignals: true,
  background: { detached: true, windowsHide: false },
}

const MACOS: System = { ...LINUX, name: 'macos', syncsOnWrite: false, ignoresCase: true, levelFlushesDrive: false }

const WINDOWS: System = {
  name: 'windows',
  syncsOnWrite: false,
  syncNeedsWriteAccess: true,
  // EISDIR is libuv's name for ERROR_INVALID_FUNCTION.
  noFolderSync: ['EISDIR', 'EINVAL', 'ENOTSUP', 'EPERM'],
  openFilesBlockRenames: true,
  ignoresCase: true,
  levelFlushesDrive: true,
  translatesErrors: true,
  hasSignals: false,
  background: { detached: false, windowsHide: true },
}

/** The supported systems, by their names. */
export const SYSTEMS: Readonly<Record<System['name'], System>> = { linux: LINUX, macos: MACOS, windows: WINDOWS }

/** The system on which this process runs. Another Unix gets the rules of macOS, which rely on less than those of Linux. */
export function thisSystem(): System {
  return process.platform === 'linux' ? LINUX : process.platform === 'win32' ? WINDOWS : MACOS
}

/** What file systems and file managers put into a folder that is otherwise empty. */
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

/** The words in errors of LevelDB that show a problem of the machine, and no damage. */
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
