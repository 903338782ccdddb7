import type { ConfigKeys, ConfigOf, ConfigProblem } from '@millrace/connect'
import { MIN_PART_BYTES } from '@millrace/s3'
import { CONNECTION_KEYS } from '../connection.ts'
import { AVRO_CODECS, avroFormat } from '../formats/avro-file.ts'
import type { Format } from '../formats/format.ts'
import { PARQUET_CODECS, parquetFormat } from '../formats/parquet-file.ts'
import { bytesFormat, jsonFormat } from '../formats/text-files.ts'

const ignored = (doc: string) => ({ type: 'STRING', default: null, ignored: true, importance: 'LOW', doc }) as const

const ROTATION_KEYS = {
  'flush.size': {
    type: 'INT',
    min: 1,
    importance: 'HIGH',
    group: 'Objects',
    doc: 'Rotate the open objects of a partition when they contain this many records in total.',
  },
  'rotate.interval.ms': {
    type: 'LONG',
    default: -1,
    importance: 'HIGH',
    group: 'Objects',
    doc: 'Also rotate objects when the record timestamp, from timestamp.extractor, has advanced by this interval, or when their first record has waited 10% longer. -1 disables it.',
  },
  'rotate.schedule.interval.ms': {
    type: 'LONG',
    default: -1,
    importance: 'MEDIUM',
    group: 'Objects',
    doc: 'Also rotate objects at each multiple of this interval since midnight in timezone. -1 disables it.',
  },
  'schema.compatibility': {
    type: 'STRING',
    default: 'NONE',
    oneOf: ['NONE', 'BACKWARD', 'FORWARD', 'FULL'],
    importance: 'HIGH',
    group: 'Objects',
    doc: 'NONE: each schema has objects of its own. BACKWARD and FULL: records with an older version of the schema are written with the newer one. FORWARD: the other way round.',
  },
  'behavior.on.null.values': {
    type: 'STRING',
    default: 'fail',
    oneOf: ['fail', 'ignore', 'write', 'keep'],
    importance: 'LOW',
    group: 'Objects',
    doc: 'How to handle records with a null value: fail the task (fail), skip them (ignore), store them among the other values so that they can be restored (keep), or store only their keys in the directory tombstone.encoded.partition (write). The last two require store.kafka.keys.',
  },
} as const satisfies ConfigKeys

const FORMAT_KEYS = {
  'format.class': {
    type: 'CLASS',
    importance: 'HIGH',
    group: 'Format',
    doc: 'JsonFormat, AvroFormat, ParquetFormat or ByteArrayFormat, with or without a package.',
  },
  'replace.null.with.default': {
    type: 'BOOLEAN',
    default: false,
    group: 'Format',
    doc: 'Store the default of an optional field in place of null. Converters have a setting of their own for this.',
  },
  's3.compression.type': {
    type: 'STRING',
    default: 'none',
    oneOf: ['none', 'gzip'],
    group: 'Format',
    doc: 'The compression type for JsonFormat and ByteArrayFormat.',
  },
  's3.compression.level': {
    type: 'INT',
    default: -1,
    min: -1,
    max: 9,
    group: 'Format',
    doc: 'From 1, the fastest, to 9, the smallest. -1 is 6.',
  },
  'parquet.codec': {
    type: 'STRING',
    default: 'snappy',
    oneOf: PARQUET_CODECS,
    group: 'Format',
    doc: 'The compression codec for Parquet files.',
  },
  'avro.codec': {
    type: 'STRING',
    default: 'null',
    oneOf: AVRO_CODECS,
    group: 'Format',
    doc: 'The compression codec for Avro files.',
  },
  'json.decimal.format': {
    type: 'STRING',
    default: 'BASE64',
    oneOf: ['BASE64', 'NUMERIC'],
    group: 'Format',
    doc: 'Decimals in JSON files: the Base64 of their bytes, or numbers.',
  },
  'format.bytearray.extension': {
    type: 'STRING',
    default: '.bin',
    group: 'Format',
    doc: 'The file extension for ByteArrayFormat.',
  },
  'format.bytearray.separator': {
    type: 'STRING',
    default: null,
    group: 'Format',
    doc: 'The separator after each record for ByteArrayFormat. Default: a newline.',
  },
} as const satisfies ConfigKeys

const PART_KEYS = {
  'store.kafka.keys': {
    type: 'BOOLEAN',
    default: false,
    importance: 'LOW',
    group: 'Keys and headers',
    doc: 'Also store record keys, in a separate object with .keys before the extension.',
  },
  'store.kafka.headers': {
    type: 'BOOLEAN',
    default: false,
    importance: 'LOW',
    group: 'Keys and headers',
    doc: 'Also store record headers, in a separate object with .headers before the extension.',
  },
  'keys.format.class': {
    type: 'CLASS',
    default: 'io.confluent.connect.s3.format.avro.AvroFormat',
    importance: 'LOW',
    group: 'Keys and headers',
    doc: 'The format of the objects with keys. It accepts the same values as format.class.',
  },
  'headers.format.class': {
    type: 'CLASS',
    default: 'io.confluent.connect.s3.format.avro.AvroFormat',
    importance: 'LOW',
    group: 'Keys and headers',
    doc: 'The format of the objects with headers: AvroFormat, JsonFormat or ParquetFormat.',
  },
  'tombstone.encoded.partition': {
    type: 'STRING',
    default: 'tombstone',
    importance: 'LOW',
    group: 'Keys and headers',
    doc: 'The directory for the keys of tombstones.',
  },
} as const satisfies ConfigKeys

const NAMING_KEYS = {
  'topics.dir': {
    type: 'STRING',
    default: 'topics',
    importance: 'HIGH',
    group: 'Names',
    doc: 'The top-level directory, which contains a directory for each topic.',
  },
  'partitioner.class': {
    type: 'CLASS',
    default: 'io.confluent.connect.storage.partitioner.DefaultPartitioner',
    importance: 'HIGH',
    group: 'Names',
    doc: 'How records are partitioned into directories: DefaultPartitioner (by topic partition), FieldPartitioner, TimeBasedPartitioner, DailyPartitioner or HourlyPartitioner.',
  },
  'partition.field.name': {
    type: 'LIST',
    default: [],
    group: 'Names',
    doc: 'The fields that FieldPartitioner partitions by.',
  },
  'partition.field.format.path': {
    type: 'BOOLEAN',
    default: true,
    group: 'Names',
    doc: 'Name these directories FIELD=VALUE, not only VALUE.',
  },
  'path.format': {
    type: 'STRING',
    default: null,
    group: 'Names',
    doc: "The directory pattern of TimeBasedPartitioner, such as 'year'=YYYY/'month'=MM/'day'=dd/'hour'=HH.",
  },
  'partition.duration.ms': {
    type: 'LONG',
    default: -1,
    group: 'Names',
    doc: 'The time span of a directory of TimeBasedPartitioner.',
  },
  'topic.id.check': {
    type: 'BOOLEAN',
    default: true,
    group: 'Names',
    doc: 'Fail if the sink may not look for the objects of an earlier topic with the same name, which it could overwrite.',
  },
  'timestamp.extractor': {
    type: 'STRING',
    default: 'Record',
    group: 'Names',
    doc: 'The source of the timestamp: Wallclock (when it is written), Record (its timestamp) or RecordField (timestamp.field).',
  },
  'timestamp.field': {
    type: 'STRING',
    default: 'timestamp',
    group: 'Names',
    doc: 'The field with the timestamp, for RecordField.',
  },
  timezone: {
    type: 'STRING',
    default: 'UTC',
    group: 'Names',
    doc: 'The time zone of directory names and of rotate.schedule.interval.ms, such as Europe/Rome.',
  },
  locale: {
    type: 'STRING',
    default: 'en-US',
    group: 'Names',
    doc: 'The locale for month and day names in path.format.',
  },
  'directory.delim': { type: 'STRING', default: '/', group: 'Names', doc: 'The directory delimiter.' },
  'file.delim': { type: 'STRING', default: '+', group: 'Names', doc: 'The delimiter of topic, partition and offset.' },
  'filename.offset.zero.pad.width': {
    type: 'INT',
    default: 10,
    min: 0,
    group: 'Names',
    doc: 'The width to which offsets in object names are zero-padded.',
  },
} as const satisfies ConfigKeys

const UPLOAD_KEYS = {
  's3.part.size': {
    type: 'INT',
    default: 25 << 20,
    min: MIN_PART_BYTES,
    group: 'S3',
    doc: 'The part size in bytes for multipart uploads. Parts are smaller when memory is low.',
  },
  's3.object.tagging': {
    type: 'BOOLEAN',
    default: false,
    group: 'S3',
    doc: 'Give objects the tags startOffset, endOffset and recordCount.',
  },
  's3.ssea.name': {
    type: 'STRING',
    default: '',
    oneOf: ['', 'AES256', 'aws:kms'],
    group: 'S3',
    doc: 'The server-side encryption algorithm.',
  },
  's3.sse.kms.key.id': { type: 'STRING', default: '', group: 'S3', doc: 'The KMS key ID for aws:kms.' },
  's3.acl.canned': {
    type: 'STRING',
    default: null,
    group: 'S3',
    doc: 'The canned ACL of objects, such as private.',
  },
} as const satisfies ConfigKeys

const OTHER_KEYS = {
  's3.sse.customer.key': { type: 'PASSWORD', default: '', importance: 'LOW', doc: 'Not supported.' },
  'storage.class': ignored('It is always S3.'),
  'schema.cache.size': ignored('Schemas are cached as long as they are used.'),
  'schemas.cache.config': ignored('Schemas are cached as long as they are used.'),
  'enhanced.avro.schema.support': ignored('Names and documentation of schemas are always kept.'),
  'connect.meta.data': ignored('Avro schemas always have what Kafka Connect adds.'),
  'allow.optional.map.keys': ignored('Maps may have such keys.'),
  's3.elastic.buffer.enable': ignored('Buffers always grow as needed.'),
  's3.elastic.buffer.init.capacity': ignored('Buffers always grow as needed.'),
  's3.retry.backoff.ms': ignored('The retry backoff grows automatically.'),
  's3.wan.mode': ignored('Transfer acceleration is not used. Its endpoint can be given as store.url.'),
  's3.http.send.expect.continue': ignored('The AWS SDK decides.'),
  's3.proxy.url': ignored('Proxies are not supported.'),
  's3.proxy.user': ignored('Proxies are not supported.'),
  's3.proxy.password': { ...ignored('Proxies are not supported.'), type: 'PASSWORD' },
  'retry.backoff.ms': ignored('The retry backoff grows automatically.'),
  'shutdown.timeout.ms': ignored('The worker has task.shutdown.graceful.timeout.ms.'),
} as const satisfies ConfigKeys

export const SINK_CONFIG = {
  ...CONNECTION_KEYS,
  ...FORMAT_KEYS,
  ...ROTATION_KEYS,
  ...PART_KEYS,
  ...NAMING_KEYS,
  ...UPLOAD_KEYS,
  ...OTHER_KEYS,
} as const satisfies ConfigKeys

export type SinkConfig = ConfigOf<typeof SINK_CONFIG>

/** The format that a setting names. Throws {@link SettingError} if there is no such format. */
export function createFormat(
  setting: 'format.class' | 'keys.format.class' | 'headers.format.class',
  config: SinkConfig,
): Format {
  const gzipLevel = config['s3.compression.type'] === 'gzip' ? config['s3.compression.level'] : null
  const nullOptions = { nullIsDefault: config['replace.null.with.default'] }
  switch (config[setting].split('.').at(-1)) {
    case 'JsonFormat':
      return jsonFormat({ ...nullOptions, gzipLevel, numericDecimals: config['json.decimal.format'] === 'NUMERIC' })
    case 'AvroFormat':
      return avroFormat(config['avro.codec'], nullOptions, {
        storesNull: config['behavior.on.null.values'] === 'keep' && setting !== 'headers.format.class',
      })
    case 'ParquetFormat':
      return parquetFormat(config['parquet.codec'], nullOptions)
    case 'ByteArrayFormat': {
      const extension = config['format.bytearray.extension']
      return bytesFormat({ gzipLevel, extension, separator: config['format.bytearray.separator'] ?? '\n' })
    }
    default:
      throw new SettingError(
        setting,
        `There is no format ${config[setting]}. Choose JsonFormat, AvroFormat, ParquetFormat or ByteArrayFormat.`,
      )
  }
}

/** An invalid setting, as `validate` reports it. */
export class SettingError extends Error implements ConfigProblem {
  readonly key: string

  constructor(key: string, message: string) {
    super(message)
    this.key = key
  }
}
