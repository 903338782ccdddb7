// After an unclean leader election, new records reuse the offsets of lost records, whose objects may be their last
// copy. The partition's further objects therefore get another suffix. Only one task sees the election, so it leaves an
// empty marker object for its successors.
import { HeadObjectCommand, ListObjectsV2Command, paginateListObjectsV2, PutObjectCommand } from '@aws-sdk/client-s3'
import type { S3Client } from '@aws-sdk/client-s3'
import type { SinkRecord } from '@millrace/connect'
import { objectName, parseObjectName, RESTORES, topicIdMark } from '../object-names.ts'
import type { SinkConfig } from './sink-config.ts'

/** The first record that has reused an offset. */
export interface Reuse {
  readonly epoch: number
  readonly offset: number
}

export interface BucketDeps {
  readonly client: S3Client
  readonly config: SinkConfig
  /** Parameters of the requests that create an object. */
  readonly creation: Readonly<Record<string, string>>
}

export function toReuse({ leaderEpoch = 0, offset }: SinkRecord): Reuse {
  return { epoch: leaderEpoch, offset }
}

/** Returns the leader epoch of the last reuse up to a record, or -1 if there is none. */
export function reuseEpoch(reuses: readonly Reuse[], { leaderEpoch = 0, offset }: SinkRecord): number {
  const earlier = reuses.filter((reuse) => reuse.epoch <= leaderEpoch && reuse.offset <= offset)
  return Math.max(-1, ...earlier.map(({ epoch }) => epoch))
}

export function topicDirectory(topic: string, { 'topics.dir': root, 'directory.delim': slash }: SinkConfig): string {
  return (root === '' ? '' : root + slash) + topic + slash
}

/** Query engines ignore names that begin with an underscore. */
function markerPrefix(topicId: string, { source }: SinkRecord, config: SinkConfig): string {
  return `${topicDirectory(source.topic, config)}_reused-offsets-${topicIdMark(topicId)}-${source.partition}-`
}

export async function readMarkers(topicId: string, record: SinkRecord, deps: BucketDeps): Promise<readonly Reuse[]> {
  const { client, config } = deps
  const Prefix = markerPrefix(topicId, record, config)
  const reuses: Reuse[] = []
  for await (const { Contents = [] } of paginateListObjectsV2({ client }, { Bucket: config['s3.bucket.name'], Prefix }))
    for (const { Key = '' } of Contents) {
      const [epoch, offset] = Key.slice(Prefix.length).split('-')
      reuses.push({ epoch: Number(epoch), offset: Number(offset) })
    }
  return reuses
}

export async function writeMarker(topicId: string, record: SinkRecord, deps: BucketDeps): Promise<void> {
  const { client, config, creation } = deps
  const { epoch, offset } = toReuse(record)
  const Key = `${markerPrefix(topicId, record, config)}${epoch}-${offset}`
  await client.send(new PutObjectCommand({ ...creation, Bucket: config['s3.bucket.name'], Key, Body: Buffer.alloc(0) }))
}

/** Returns when a version before 0.3 wrote the directory's next object from a record's offset on, or null. */
export async function nextReleasedObjectMs(
  { source, topic, offset }: SinkRecord,
  { directory, mark }: { readonly directory: string; readonly mark: string },
  { client, config }: BucketDeps,
): Promise<number | null> {
  const { 's3.bucket.name': Bucket, 'file.delim': plus, 'filename.offset.zero.pad.width': width } = config
  const Prefix = topicDirectory(topic, config) + directory + config['directory.delim']
  const StartAfter = Prefix + objectName({ ...source, offset, mark: '' }, { plus, width })
  const { Contents = [] } = await client.send(new ListObjectsV2Command({ Bucket, Prefix, StartAfter }))
  const next = Contents.find(({ Key = '' }) => {
    const name = parseObjectName(Key, config)
    return (
      name?.topic === source.topic && name.partition === source.partition && name.mark === mark && name.offset >= offset
    )
  })
  if (next === undefined) return null
  const { Metadata = {} } = await client.send(new HeadObjectCommand({ Bucket, Key: next.Key }))
  return RESTORES in Metadata ? null : Number(next.LastModified)
}
