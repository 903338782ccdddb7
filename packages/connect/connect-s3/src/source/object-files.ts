import type { Readable } from 'node:stream'
import { GetObjectCommand, type S3Client } from '@aws-sdk/client-s3'
import type { Logger, SourceContext } from '@millrace/connect'
import { OFFSETS, formatLocation, TOPIC_ID } from '../object-names.ts'
import { chooseReader, parseSeparator, type SourceConfig } from './source-config.ts'
import { type FoundObject, listSidecars, type ListedObject } from './object-list.ts'
import { type ObjectOffset, OpenObject, type ObjectMetadata } from './open-object.ts'
import { fileExtension, type ObjectFile, type TextSettings } from './reader.ts'
import { readRecords, unwrapAll } from './record-reader.ts'

/** Opens the objects of a bucket. */
export class ObjectFiles {
  private readonly client: S3Client
  private readonly config: SourceConfig
  private readonly log: Logger
  private readonly settings: TextSettings

  constructor(client: S3Client, { config, log }: Pick<SourceContext<SourceConfig>, 'config' | 'log'>) {
    this.client = client
    this.config = config
    this.log = log
    this.settings = { encoding: config['file.charset'], separator: parseSeparator(config['csv.separator.char']) }
  }

  /**
   * Opens an object. `before` is the stored offset for its key, which may belong to an earlier object with that name.
   */
  async open(object: FoundObject, before: ObjectOffset | null): Promise<OpenObject> {
    const { keys, headers } = await listSidecars(this.client, this.config, object)
    const metadata: ObjectMetadata = { offsets: '', topicId: '' }
    const isOfSink = object.origin !== null
    const read = (listed: ListedObject, format: string | null, own = { ...metadata }) =>
      chooseReader(format, listed.key)(this.toObjectFile(listed, { isOfSink, metadata: own }))
    const values = read(object, this.config['format.class'], metadata)
    const beside = (listed: ListedObject) =>
      fileExtension(listed.key) === 'parquet' ? unwrapAll(read(listed, null)) : read(listed, null)
    const records = readRecords(values, { keys: keys && beside(keys), headers: headers && beside(headers) })
    const { 's3.bucket.name': bucket, 'directory.delim': slash } = this.config
    const location = formatLocation(bucket, object.key.slice(0, object.key.lastIndexOf(slash) + slash.length))
    return new OpenObject(object, before, { location, records, metadata })
  }

  private toObjectFile(
    { key, size, etag }: ListedObject,
    { isOfSink, metadata }: { readonly isOfSink: boolean; readonly metadata: ObjectMetadata },
  ): ObjectFile {
    const { client, config: limits, log, settings } = this
    const location = { Bucket: this.config['s3.bucket.name'], Key: key, IfMatch: etag }
    const get = async (part: { readonly Range?: string }) => {
      const { Body, Metadata } = await client.send(new GetObjectCommand({ ...location, ...part }))
      metadata.offsets = Metadata?.[OFFSETS] ?? metadata.offsets
      metadata.topicId = Metadata?.[TOPIC_ID] ?? ''
      return Body
    }
    return {
      key,
      size,
      isOfSink,
      settings,
      limits,
      reportOffsets: (offsets) => void (metadata.offsets = offsets),
      warn: (message) => log.warn({ key }, message),
      stream: async () => (await get({})) as Readable,
      async slice(start, end) {
        const body = await get({ Range: `bytes=${start}-${end - 1}` })
        return (await body?.transformToByteArray()) ?? new Uint8Array()
      },
    }
  }
}
