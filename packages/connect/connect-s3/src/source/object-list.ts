import { crc32 } from 'node:zlib'
import { paginateListObjectsV2, type S3Client } from '@aws-sdk/client-s3'
import { parseObjectName, type ObjectName } from '../object-names.ts'
import { type SourceConfig, topicsByKey } from './source-config.ts'

export interface ListedObject {
  readonly key: string
  readonly etag: string
  readonly size: number
}

/** An object that belongs to a topic. */
export interface FoundObject extends ListedObject {
  readonly topic: string
  readonly modifiedMs: number
  /** The topic, partition and offset from the object's name, or null if the sink did not write it. */
  readonly origin: ObjectName | null
}

/** A task's number, and the total number of tasks. */
export interface Shard {
  readonly number: number
  readonly count: number
}

export interface Search {
  readonly share: Shard
  /** Called for every object, including those that map to no topic. */
  readonly seen: (key: string) => void
}

/**
 * Lists a task's objects page by page. Every scan lists the whole directory, because new objects can sort before old
 * ones. All objects of a topic partition go to the same task, which preserves their order.
 */
export async function* listObjects(
  client: S3Client,
  config: SourceConfig,
  { share, seen }: Search,
): AsyncGenerator<readonly FoundObject[]> {
  const described = describer(config)
  const isOwn = isInShard(config, share)
  const location = { Bucket: config['s3.bucket.name'], Prefix: keyPrefix(config) }
  for await (const { Contents = [] } of paginateListObjectsV2({ client }, location))
    yield Contents.flatMap(({ Key: key = '', ETag: etag = '', Size: size = 0, LastModified }) => {
      seen(key)
      const found = size === 0 || !isOwn(key) ? null : described(key)
      return found === null ? [] : [{ key, etag, size, modifiedMs: LastModified?.getTime() ?? 0, ...found }]
    })
}

/** The key prefix of all objects of the connector. */
export function keyPrefix({ 'topics.dir': root, 'directory.delim': slash }: SourceConfig): string {
  return root === '' ? '' : root.replace(/\/$/, '') + slash
}

/** Returns a predicate for the objects assigned to a task, regardless of their topic. */
export function isInShard(config: SourceConfig, { number, count }: Shard): (key: string) => boolean {
  return (key) => {
    const name = config.mode === 'GENERIC' ? null : parseObjectName(key, config)
    return crc32(name === null ? key : `${name.topic}:${name.partition}`) % count === number
  }
}

/** Finds the key and header objects that accompany a value object written by the sink. */
export async function listSidecars(
  client: S3Client,
  config: SourceConfig,
  { key: values, origin }: FoundObject,
): Promise<Readonly<Record<'keys' | 'headers', ListedObject | null>>> {
  if (origin === null) return { keys: null, headers: null }
  const { 's3.bucket.name': Bucket, 'file.delim': plus } = config
  const start = values.slice(0, values.indexOf('.', values.lastIndexOf(plus)) + 1)
  const Prefix = start + (origin.mark === '' ? '' : `${origin.mark}.`)
  const found: ListedObject[] = []
  for await (const { Contents = [] } of paginateListObjectsV2({ client }, { Bucket, Prefix }))
    found.push(...Contents.map(({ Key: key = '', ETag: etag = '', Size: size = 0 }) => ({ key, etag, size })))
  const named = (part: string): ListedObject | null =>
    found.find(({ key }) => key.startsWith(`${Prefix}${part}.`)) ?? null
  return { keys: named('keys'), headers: named('headers') }
}

type Described = Pick<FoundObject, 'topic' | 'origin'>

function describer(config: SourceConfig): (key: string) => Described | null {
  if (config.mode === 'GENERIC') {
    const topicOf = topicsByKey(config)
    return (key) => {
      const topic = topicOf(key)
      return topic === null ? null : { topic, origin: null }
    }
  }
  return (key) => {
    const origin = parseObjectName(key, config)
    return origin === null ? null : { topic: origin.topic, origin }
  }
}

/**
 * Sorts objects into reading order: by record offset if known, otherwise by name. If a topic was recreated, the earlier
 * topic's objects come first.
 */
export function sortObjects(objects: readonly FoundObject[]): FoundObject[] {
  const begunMs = new Map<string, number>()
  const archiveOf = ({ topic, partition, mark }: ObjectName): string => `${topic}:${partition}:${mark}`
  for (const { origin, modifiedMs } of objects) {
    const archive = origin === null ? '' : archiveOf(origin)
    begunMs.set(archive, Math.min(modifiedMs, begunMs.get(archive) ?? modifiedMs))
  }
  const timeOf = (origin: ObjectName): number => begunMs.get(archiveOf(origin)) ?? 0
  return objects.toSorted((one, other) => {
    if (one.origin === null || other.origin === null) return one.key < other.key ? -1 : 1
    if (one.topic !== other.topic) return one.topic < other.topic ? -1 : 1
    if (one.origin.partition !== other.origin.partition) return one.origin.partition - other.origin.partition
    if (one.origin.mark === other.origin.mark) return one.origin.offset - other.origin.offset
    return timeOf(one.origin) - timeOf(other.origin) || (one.origin.mark < other.origin.mark ? -1 : 1)
  })
}
