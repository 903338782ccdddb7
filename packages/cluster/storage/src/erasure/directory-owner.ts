// Finds out whether a directory that no open log uses has records of an erased topic.
import { baseName, type Disk, fromCallback, readSmallFile, type Uuid } from '@millrace/base'
import { parsePartitionMetadata } from '../directory/checkpoint-text.ts'
import { endsWithDate, MAX_NAME_BYTES, PARTITION_METADATA, parseDirName, TOPIC_NAME } from '../disk/file-names.ts'
import type { ErasedTopic } from './types.ts'

/** The suffixes that a node adds to `<topic>-<partition>`. */
const OWN_SUFFIX = /\.[0-9a-f]+-(delete|stray)$|\+[0-9a-f]{16}$/
/** A directory's name has at least this much of its topic's name. */
const KEPT_NAME_LENGTH = 200

/**
 * Whose records a directory has:
 *
 * - `topic`: the erased topic's, by the topic ID.
 * - `namesake`: those of a topic with the same name, whose ID is lost or no longer exists.
 * - `other`: another topic's, or none.
 * - `unknown`: it may be any of these.
 */
export type DirectoryOwner = 'topic' | 'namesake' | 'other' | 'unknown'

export async function findOwner(disk: Disk, dir: string, topic: ErasedTopic): Promise<DirectoryOwner> {
  const id = await readTopicId(disk, dir)
  if (id === topic.id) return 'topic'
  if (id !== null && topic.exists(id)) return 'other'
  const name = baseName(dir)
  if (!name.startsWith(`${topic.name}-`.slice(0, KEPT_NAME_LENGTH))) return 'other'
  const stem = name.replace(OWN_SUFFIX, '')
  if (topic.name.length >= KEPT_NAME_LENGTH) {
    const fullName = await read(disk, `${dir}/${TOPIC_NAME}`)
    if (fullName !== null) return Buffer.from(topic.name).equals(fullName) ? 'namesake' : 'other'
    if (stem !== name) return 'unknown'
  }
  const named = endsWithDate(stem) ? null : parseDirName(stem)
  if (named !== null) return named.topic === topic.name ? 'namesake' : 'other'
  // An operator has named the directory, as in `orders-0.bak`.
  return Number.isNaN(partitionIn(name, topic.name)) ? 'other' : 'unknown'
}

/** Returns the partition that follows the topic in a directory's name, or NaN if there is none or it may be cut off. */
export function partitionIn(name: string, topic: string): number {
  if (!name.startsWith(topic) || name.length >= MAX_NAME_BYTES) return Number.NaN
  return Number(/^-(\d{1,7})([.+]|-\d{8,}$|$)/.exec(name.slice(topic.length))?.[1])
}

export async function readTopicId(disk: Disk, dir: string): Promise<Uuid | null> {
  const bytes = await read(disk, `${dir}/${PARTITION_METADATA}`)
  return bytes && parsePartitionMetadata(bytes)
}

function read(disk: Disk, path: string): Promise<Uint8Array | null> {
  return fromCallback((done) => readSmallFile(disk, path, done))
}
