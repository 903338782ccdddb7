// Records what a release writes for the sample data. DIRECTORY must contain that release's connect and connect-s3
// packages.
// Usage: node record-release.ts DIRECTORY RELEASE
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import type * as Connect from '@millrace/connect'
import { S3Server } from '../../../../core/s3/test/s3-server.ts'
import type * as Converters from '../../../connect/src/converters/converters.ts'
import { startTestRegistry } from '../../../connect/test/converters/test-registry.ts'
import type * as S3 from '../../src/index.ts'
import { SAMPLE } from '../sample.ts'

/** The recorded output of a release, with bytes in Base64. */
export interface Recording {
  /** The sink's objects in each format, with the offsets of a source that has read the first record. */
  readonly backups: {
    readonly format: string
    readonly objects: Record<string, string>
    readonly offsets: readonly Connect.SourcePosition[]
  }[]
  /** The record that each converter wrote, with its registry schema, which has ID 1. */
  readonly topics: { readonly converter: string; readonly schema: object | null; readonly record: string }[]
}

const [packages = '', release = ''] = process.argv.slice(2)
const load = (path: string): Promise<unknown> => import(pathToFileURL(resolve(packages, path)).href)
const { runSink, runSource, STRING } = (await load('connect/src/index.ts')) as typeof Connect
const { findConverter, converterOf } = (await load('connect/src/converters/converters.ts')) as typeof Converters
const { s3Sink, s3Source } = (await load('connect-s3/src/index.ts')) as typeof S3
const recording: Recording = { backups: [], topics: [] }

for (const format of ['AvroFormat', 'ParquetFormat', 'JsonFormat']) {
  await using server = await S3Server.start()
  await using sink = await runSink(s3Sink, {
    ...server.config,
    'flush.size': '2',
    'store.kafka.keys': 'true',
    'store.kafka.headers': 'true',
    'format.class': format,
    'keys.format.class': format,
    'headers.format.class': format,
  })
  const headers = [
    { key: 'text', schema: STRING, value: 'grün' },
    { key: 'none', schema: null, value: null },
  ]
  await sink.put(
    SAMPLE.map((value, at) => ({ topic: 'orders', key: { schema: STRING, value: `k${at}` }, value, headers })),
  )
  await sink.close()
  await using source = await runSource(s3Source, server.config)
  await source.take(1)
  await source.commit()
  const objects = Object.fromEntries(Array.from(server.objects, ([key, { body }]) => [key, body.toString('base64')]))
  recording.backups.push({ format, objects, offsets: source.offsets })
}

for (const converter of ['JsonConverter', 'AvroConverter', 'ProtobufConverter', 'JsonSchemaConverter']) {
  if (findConverter(converter) === null) continue
  const registry = await startTestRegistry()
  const settings = {
    'value.converter': converter,
    'value.converter.schema.registry.url': registry.url,
    'value.converter.optional.for.nullables': 'true',
    'value.converter.zero.for.null.elements': 'true',
  }
  const bytes = await converterOf('value', settings, {}).converter!.encode('orders', SAMPLE[0]!)
  const response = await fetch(`${registry.url}/schemas/ids/1`)
  const { schema, schemaType } = (await response.json()) as Record<string, string>
  recording.topics.push({
    converter,
    schema: response.ok ? { schema, schemaType } : null,
    record: Buffer.from(bytes!).toString('base64'),
  })
  await registry.close()
}

writeFileSync(new URL(`${release}.json`, import.meta.url), `${JSON.stringify(recording, null, 2)}\n`)
