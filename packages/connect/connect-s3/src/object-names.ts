import { crc32 } from 'node:zlib'

/** What the name of a sink object encodes, apart from its directory and format. */
export interface ObjectName {
  readonly topic: string
  readonly partition: number
  /** That of the first record. */
  readonly offset: number
  /** Distinguishes the objects of a topic from those of an earlier one with its name. Empty for the first of them. */
  readonly mark: string
}

interface Delimiters {
  readonly 'directory.delim': string
  readonly 'file.delim': string
}

/** The object metadata entry that identifies the topic of the records. */
export const TOPIC_ID = 'topic-id'
/** The entry in the metadata of objects, or in the files themselves, with the offsets of their records. */
export const OFFSETS = 'record-offsets'

/** A directory with its trailing delimiter, or the whole bucket. */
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

/** The name prefix of the objects with the same records, such as `orders+0+0000000010`. Their extensions identify the formats. */
export function objectName(
  { offset, mark, ...name }: ObjectName,
  { plus, width }: { plus: string; width: number },
): string {
  return namePrefix(name, plus) + String(offset).padStart(width, '0') + (mark === '' ? '' : `.${mark}`)
}

/** Null for an object that does not have the values of records of the sink. */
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
