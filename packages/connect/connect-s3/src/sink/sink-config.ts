import type { ConfigKeys, ConfigOf } from '@millrace/connect'
import { CONNECTION_KEYS } from '../connection.ts'
import { AVRO_CODECS, avroFormat } from '../formats/avro-file.ts'
import type { Format } from '../formats/format.ts'
import { PARQUET_CODECS, parquetFormat } from '../formats/parquet-file.ts'
import { bytesFormat, jsonFormat } from '../formats/text-files.ts'
import { MIN_PART_BYTES } from './object-writer.ts'
import { SettingError } from './partitioner.ts'

const ignored = (doc: string) => ({ type: 'STRING', default: null, ignored: true, importance: 'LOW', doc }) as const

const ROTATION_KEYS = {
  'flush.size': {
    type: 'INT',
    least: 1,
    importance: 'HIGH',
    group: 'Objects',
    doc: 'The objects of a partition end when they have so many records together.',
  },
  'rotate.interval.ms': {
    type: 'LONG',
    default: -1,
    importance: 'HIGH',
    group: 'Objects',
    doc: 'Objects also end when the time of their records, by timestamp.extractor, has moved on so far, or when their first record has waited 10 % longer. -1: no.',
  },
  'rotate.schedule.interval.ms': {
    type: 'LONG',
    default: -1,
    importance: 'MEDIUM',
    group: 'Objects',
    doc: 'Objects also end at each multiple of this time since midnight in timezone. -1: no.',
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
    oneOf: ['fail', 'ignore', 'write'],
    importance: 'LOW',
    group: 'Objects',
    doc: 'What happens to records without a value: the task fails (fail), they are left out (ignore), or their keys are stored in the folder tombstone.encoded.partition (write), which needs store.kafka.keys.',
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
    doc: 'How files of JSON and bytes are compressed.',
  },
  's3.compression.level': {
    type: 'INT',
    default: -1,
    least: -1,
    most: 9,
    group: 'Format',
    doc: 'From 1, the fastest, to 9, the smallest. -1 is 6.',
  },
  'parquet.codec': {
    type: 'STRING',
    default: 'snappy',
    oneOf: PARQUET_CODECS,
    group: 'Format',
    doc: 'How Parquet files are compressed.',
  },
  'avro.codec': {
    type: 'STRING',
    default: 'null',
    oneOf: AVRO_CODECS,
    group: 'Format',
    doc: 'How Avro files are compressed.',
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
    doc: 'How the names of the files of ByteArrayFormat end.',
  },
  'format.bytearray.separator': {
    type: 'STRING',
    default: null,
    group: 'Format',
    doc: 'What follows each record in the files of ByteArrayFormat. Default: a new line.',
  },
} as const satisfies ConfigKeys

const PART_KEYS = {
  'store.kafka.keys': {
    type: 'BOOLEAN',
    default: false,
    importance: 'LOW',
    group: 'Keys and headers',
    doc: 'Store the keys of records, too: in an object beside that of the values, with .keys before the extension.',
  },
  'store.kafka.headers': {
    type: 'BOOLEAN',
    default: false,
    importance: 'LOW',
    group: 'Keys and headers',
    doc: 'Store the headers of records, too: in an object with .headers before the extension.',
  },
  'keys.format.class': {
    type: 'CLASS',
    default: 'io.confluent.connect.s3.format.avro.AvroFormat',
    importance: 'LOW',
    group: 'Keys and headers',
    doc: 'The format of the objects with keys. It has the choices of format.class.',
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
    doc: 'The folder for the keys of records without a value.',
  },
} as const satisfies ConfigKeys

const NAMING_KEYS = {
  'topics.dir': {
    type: 'STRING',
    default: 'topics',
    importance: 'HIGH',
    group: 'Names',
    doc: 'The folder with a folder for each topic.',
  },
  'partitioner.class': {
    type: 'CLASS',
    default: 'io.confluent.connect.storage.partitioner.DefaultPartitioner',
    importance: 'HIGH',
    group: 'Names',
    doc: 'What the folders of a topic mean: DefaultPartitioner (its partitions), FieldPartitioner, TimeBasedPartitioner, DailyPartitioner or HourlyPartitioner.',
  },
  'partition.field.name': {
    type: 'LIST',
    default: [],
    group: 'Names',
    doc: 'The fields whose values are the folders of FieldPartitioner.',
  },
  'partition.field.format.path': {
    type: 'BOOLEAN',
    default: true,
    group: 'Names',
    doc: 'Name these folders FIELD=VALUE, not only VALUE.',
  },
  'path.format': {
    type: 'STRING',
    default: null,
    group: 'Names',
    doc: "The folders of TimeBasedPartitioner, such as 'year'=YYYY/'month'=MM/'day'=dd/'hour'=HH.",
  },
  'partition.duration.ms': {
    type: 'LONG',
    default: -1,
    group: 'Names',
    doc: 'The time in a folder of TimeBasedPartitioner.',
  },
  'timestamp.extractor': {
    type: 'STRING',
    default: 'Wallclock',
    group: 'Names',
    doc: 'The time of a record: Wallclock (when it is written), Record (its timestamp) or RecordField (timestamp.field).',
  },
  'timestamp.field': {
    type: 'STRING',
    default: 'timestamp',
    group: 'Names',
    doc: 'The field with the time, for RecordField.',
  },
  timezone: {
    type: 'STRING',
    default: 'UTC',
    group: 'Names',
    doc: 'The time zone of folders and of rotate.schedule.interval.ms, such as Europe/Rome.',
  },
  locale: {
    type: 'STRING',
    default: 'en-US',
    group: 'Names',
    doc: 'The language of the names of months and days in path.format.',
  },
  'directory.delim': { type: 'STRING', default: '/', group: 'Names', doc: 'What separates folders.' },
  'file.delim': { type: 'STRING', default: '+', group: 'Names', doc: 'What separates topic, partition and offset.' },
  'filename.offset.zero.pad.width': {
    type: 'INT',
    default: 10,
    least: 0,
    group: 'Names',
    doc: 'How many digits the offsets in names have at least.',
  },
} as const satisfies ConfigKeys

const UPLOAD_KEYS = {
  's3.part.size': {
    type: 'INT',
    default: 25 << 20,
    least: MIN_PART_BYTES,
    group: 'S3',
    doc: 'Larger objects are sent in parts of so many bytes, or of fewer when memory is short.',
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
    doc: 'How the service encrypts objects.',
  },
  's3.sse.kms.key.id': { type: 'STRING', default: '', group: 'S3', doc: 'The key for aws:kms.' },
  's3.acl.canned': {
    type: 'STRING',
    default: null,
    group: 'S3',
    doc: 'The predefined ACL of objects, such as private.',
  },
} as const satisfies ConfigKeys

const OTHER_KEYS = {
  's3.sse.customer.key': { type: 'PASSWORD', default: '', importance: 'LOW', doc: 'Not supported.' },
  'storage.class': ignored('It is always S3.'),
  'schema.cache.size': ignored('Schemas are kept as long as they are used.'),
  'schemas.cache.config': ignored('Schemas are kept as long as they are used.'),
  'enhanced.avro.schema.support': ignored('Names and documentation of schemas are always kept.'),
  'connect.meta.data': ignored('Avro schemas always have what Kafka Connect adds.'),
  'allow.optional.map.keys': ignored('Maps may have such keys.'),
  's3.elastic.buffer.enable': ignored('Buffers always grow as needed.'),
  's3.elastic.buffer.init.capacity': ignored('Buffers always grow as needed.'),
  's3.retry.backoff.ms': ignored('Pauses between repetitions grow by themselves.'),
  's3.wan.mode': ignored('Transfer acceleration is not used. Its address can be given as store.url.'),
  's3.http.send.expect.continue': ignored('The library decides.'),
  's3.proxy.url': ignored('Proxies are not supported.'),
  's3.proxy.user': ignored('Proxies are not supported.'),
  's3.proxy.password': { ...ignored('Proxies are not supported.'), type: 'PASSWORD' },
  'retry.backoff.ms': ignored('Pauses between repetitions grow by themselves.'),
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
export function formatNamed(
  setting: 'format.class' | 'keys.format.class' | 'headers.format.class',
  config: SinkConfig,
): Format {
  const gzipLevel = config['s3.compression.type'] === 'gzip' ? config['s3.compression.level'] : null
  const rule = { nullIsDefault: config['replace.null.with.default'] }
  switch (config[setting].split('.').at(-1)) {
    case 'JsonFormat':
      return jsonFormat({ ...rule, gzipLevel, numericDecimals: config['json.decimal.format'] === 'NUMERIC' })
    case 'AvroFormat':
      return avroFormat(config['avro.codec'], rule)
    case 'ParquetFormat':
      return parquetFormat(config['parquet.codec'], rule)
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
