import { converterOf } from '../../../../packages/connect/connect/src/converters/converters.ts'
import { type Properties, withAllDigits } from '../../../../packages/connect/connect/src/index.ts'
import { field, type Outcomes, type Sample, schemaId, toRecordValue } from './samples.ts'

const NUMERIC = { 'decimal.format': 'NUMERIC' }

const CONVERTERS: Readonly<Record<string, readonly [string, Properties]>> = {
  json: ['JsonConverter', {}],
  'json-numeric': ['JsonConverter', NUMERIC],
  plain: ['JsonConverter', { 'schemas.enable': 'false' }],
  'plain-numeric': ['JsonConverter', { 'schemas.enable': 'false', ...NUMERIC }],
  avro: ['AvroConverter', {}],
  'json-schema': ['JsonSchemaConverter', {}],
  protobuf: ['ProtobufConverter', {}],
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
    return { name, writer: create(), reader: create() }
  })
  return async (samples, outcomes) => {
    const converted: Sample[] = []
    for (const sample of samples)
      for (const { name, writer, reader } of pairs) {
        const data = toRecordValue(sample, 1, COLUMN)
        const topic = `${name}-${schemaId(data.schema)}`
        let bytes: Buffer
        try {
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
