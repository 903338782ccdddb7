import { crc32 } from 'node:zlib'

/** The information in the name of an object that the sink wrote, apart from the directory and the format. */
export interface ObjectName {
  readonly topic: string
  readonly partition: number
  /** The offset of the object's first record. */
  readonly offset: number
  /**
   * A suffix that distinguishes a recreated topic's objects from those of the original topic. Empty for the original.
   */
  readonly mark: string
}

interface Delimiters {
  readonly 'directory.delim': string
  readonly 'file.delim': string
}

/** The object metadata entry that identifies the topic of the records. */
export const TOPIC_ID = 'topic-id'
/** The object metadata entry that counts the topic's restores and undeletes. Versions before 0.3 do not write it. */
export const RESTORES = 'topic-restores'
/** The metadata key for the record offsets, used in S3 object metadata or inside the file. */
export const OFFSETS = 'record-offsets'

/** Formats the `s3://` URL of a directory, including its trailing delimiter, or of the whole bucket. */
export function formatLocation(bucket: string, directory: string): string {
  return `s3://${bucket}/${directory}`
}

export function topicIdMark(topicId: string): string {
  return crc32(topicId).toString(16).padStart(8, '0')
}

/** The name prefix of the objects of a partition. */
export function namePrefix({ topic, partition }: Pick<ObjectName, 'topic' | 'partition'>, plus: string): string {
  return topic + plus + partition + plus
}

/**
 * Returns an object name without its extension, such as `orders+0+0000000010`. The objects with the values, keys and
 * headers of the same records differ only in their extensions.
 */
export function objectName(
  { offset, mark, ...name }: ObjectName,
  { plus, width }: { plus: string; width: number },
): string {
  return namePrefix(name, plus) + String(offset).padStart(width, '0') + (mark === '' ? '' : `.${mark}`)
}

/** Parses the name of a sink object. Returns null unless the object holds record values written by the sink. */
export function parseObjectName(
  key: string,
  { 'directory.delim': slash, 'file.delim': plus }: Delimiters,
): ObjectName | null {
  const name = key.slice(key.lastIndexOf(slash) + slash.length).split(plus)
  const found = /^(\d+)(?:\.([0-9a-f]{8}))?\.(keys\.|headers\.)?/.exec(name.at(-1) ?? '')
  const partition = name.at(-2) ?? ''
  if (name.length < 3 || !/^\d+$/.test(partition) || found === null) return null
  const [, offset, mark = '', part] = found
  if (part !== undefined) return null
  return { topic: name.slice(0, -2).join(plus), partition: Number(partition), offset: Number(offset), mark }
}
