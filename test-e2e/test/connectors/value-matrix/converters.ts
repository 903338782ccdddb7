import { converterOf } from '../../../../packages/connect/connect/src/converters/converters.ts'
import { Losses, type Properties, withAllDigits } from '../../../../packages/connect/connect/src/index.ts'
import { ReplacedNulls } from '../../../../packages/connect/connect/src/tasks/replaced-nulls.ts'
import { field, type Outcomes, type Sample, schemaId, STRICT, toRecordValue } from './samples.ts'

const KEEP_NULLS = { 'ignore.default.for.nullables': 'true', 'optional.for.nullables': 'true' }
const NUMERIC = { 'decimal.format': 'NUMERIC', 'replace.null.with.default': 'false' }

const CONVERTERS: Readonly<Record<string, readonly [string, Properties]>> = {
  json: ['JsonConverter', {}],
  'json-numeric': ['JsonConverter', NUMERIC],
  plain: ['JsonConverter', { 'schemas.enable': 'false' }],
  'plain-numeric': ['JsonConverter', { 'schemas.enable': 'false', ...NUMERIC }],
  avro: ['AvroConverter', {}],
  'json-schema': ['JsonSchemaConverter', {}],
  protobuf: ['ProtobufConverter', KEEP_NULLS],
}

const COLUMN = 'sampled'

/** Returns a function that writes samples with each converter, and reads them with a second instance. */
export function createConverters(
  registryUrl: string,
): (samples: readonly Sample[], outcomes: Outcomes) => Promise<readonly Sample[]> {
  const pairs = Object.entries(CONVERTERS).map(([name, [className, settings]]) => {
    const own = Object.entries({ ...settings, 'schema.registry.url': registryUrl })
    const properties = Object.fromEntries(own.map(([key, value]) => [`value.converter.${key}`, value]))
    const create = () => converterOf('value', { 'value.converter': className, ...properties }, {}).converter!
    const writer = create()
    return {
      name,
      writer,
      reader: create(),
      nulls: new ReplacedNulls(writer, Losses.of({ properties: STRICT, warn: () => undefined })),
    }
  })
  return async (samples, outcomes) => {
    const converted: Sample[] = []
    for (const sample of samples)
      for (const { name, writer, reader, nulls } of pairs) {
        const data = toRecordValue(sample, 1, COLUMN)
        const topic = `${name}-${schemaId(data.schema)}`
        let bytes: Buffer
        try {
          nulls.check(topic, data)
          bytes = Buffer.from((await writer.encode(topic, data)) ?? '')
        } catch (error) {
          outcomes.refuse(sample, name, { error, column: COLUMN })
          continue
        }
        const { schema, value } = await reader.decode(topic, bytes)
        const read = { schema, value: withAllDigits(value) }
        const routes = sample.routes.map((route) => `${route} > ${name}`)
        converted.push({ ...sample, routes, ...field(sample.isChangeEvent ? field(read, 'after') : read, COLUMN) })
      }
    return converted
  }
}
