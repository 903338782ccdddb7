import { baseName, type DirEntry, type Disk, type Done, readSmallFile, topicNameProblem } from '@millrace/base'
import {
  dirName,
  endsWithDate,
  isDeletedDir,
  isKnownEntry,
  type TopicPartition,
  parseDirName,
  parseSuffixedDirName,
  TOPIC_NAME,
} from '../disk/file-names.ts'
import type { Checkpoints } from './checkpoints.ts'

/** The entries of a log directory, classified by name. */
export interface DirScan {
  /**
   * The directories that may hold logs, in groups that startup opens one after another. A directory is skipped if its
   * partition or topic ID conflicts with a log from an earlier group.
   *
   * Directories listed in the checkpoints come first. If a partition has both `orders-0+<id>` and `orders-0`, the
   * suffixed directory takes precedence: the suffix shows that the log could not use `orders-0`.
   */
  readonly rounds: readonly (readonly string[])[]
  /** The directories of deleted logs. */
  readonly deleted: readonly string[]
  readonly foreign: readonly string[]
}

export function scanEntries(entries: readonly DirEntry[], checkpoints: Checkpoints): DirScan {
  const [known, unknown, deleted, foreign] = [[], [], [], []] as [Names, Names, Names, Names]
  for (const { name, kind } of entries) {
    const isDir = kind === 'directory'
    const suffixed = isDir ? parseSuffixedDirName(name) : null
    const isPlain = isDir && parseDirName(name) !== null
    if (isDir && isDeletedDir(name)) deleted.push(name)
    else if (suffixed !== null) {
      // A shortened directory name lacks the full topic name, so it cannot be looked up in the checkpoints. Assume that
      // it is listed there.
      const isKnown = suffixed.isShortened || isCheckpointed(checkpoints, dirName(suffixed.topic, suffixed.partition))
      if (isKnown) known.push(name)
      else unknown.push(name)
    } else if (isPlain && isCheckpointed(checkpoints, name)) known.push(name)
    else if (isPlain && !endsWithDate(name)) unknown.push(name)
    else if (!isKnownEntry(name)) foreign.push(name)
  }
  return { rounds: [known, unknown].flatMap(planRounds), deleted, foreign }
}

/**
 * Splits directories into rounds, with suffixed names first. Directories that may hold the same partition go into
 * different rounds.
 */
function planRounds(dirs: Names): Names[] {
  const suffixed = dirs.filter((name) => name.includes('+'))
  const alike = [...Map.groupBy(suffixed, (name) => name.slice(0, name.indexOf('+'))).values()]
  const duplicates = alike.flatMap((names) => names.slice(1).map((name) => [name]))
  return [alike.flatMap((names) => names.slice(0, 1)), ...duplicates, dirs.filter((name) => !name.includes('+'))]
}

type Names = string[]

/** Whether the previous process's checkpoints list a log with this name. */
export function isCheckpointed({ highWatermarks, recoveryPoints, sizes }: Checkpoints, name: string): boolean {
  return highWatermarks.has(name) || recoveryPoints.has(name) || sizes.has(name)
}

/**
 * Determines a directory's topic and partition from its name. The result is null if it is not named like a partition
 * directory.
 */
export function readTopicPartition(disk: Disk, dir: string, done: Done<TopicPartition | null>): void {
  const name = baseName(dir)
  const suffixed = parseSuffixedDirName(name)
  if (suffixed === null) return done(null, parseDirName(name))
  if (!suffixed.isShortened) return done(null, suffixed)
  readSmallFile(disk, `${dir}/${TOPIC_NAME}`, (error, bytes) => {
    const topic = new TextDecoder().decode(bytes ?? new Uint8Array(0))
    const isValid = topic.startsWith(suffixed.topic) && topicNameProblem(topic) === null
    // If the full topic name is lost, use the shortened one. The log then matches no replica, and is moved to `stray/`.
    done(error, isValid ? { topic, partition: suffixed.partition } : suffixed)
  })
}
