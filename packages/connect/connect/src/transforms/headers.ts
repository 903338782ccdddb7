import type { ConfigKeys } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { parseHeader } from '../converters/header-text.ts'
import type { Data, Header } from '../record.ts'
import {
  cacheBySchema,
  fieldValue,
  KAFKA,
  NULL_IS_DEFAULT,
  ownField,
  requireFields,
  type TransformClass,
  withFields,
} from './transformation.ts'

const DROP_HEADERS = {
  headers: { type: 'LIST', importance: 'HIGH', doc: 'The headers to drop.' },
} as const satisfies ConfigKeys

export const dropHeaders: TransformClass<typeof DROP_HEADERS> = {
  name: 'DropHeaders',
  package: KAFKA,
  hasParts: false,
  config: DROP_HEADERS,
  create({ headers: dropped }) {
    return (record) => ({ ...record, headers: record.headers.filter(({ key }) => !dropped.includes(key)) })
  },
}

const INSERT_HEADER = {
  header: { type: 'STRING', importance: 'HIGH', doc: 'The header to add.' },
  'value.literal': {
    type: 'STRING',
    importance: 'HIGH',
    doc: 'The value that the added header has in every record.',
  },
} as const satisfies ConfigKeys

export const insertHeader: TransformClass<typeof INSERT_HEADER> = {
  name: 'InsertHeader',
  package: KAFKA,
  hasParts: false,
  config: INSERT_HEADER,
  create({ header: key, 'value.literal': literal }) {
    const header = { key, ...parseHeader(literal) }
    return (record) => ({ ...record, headers: [...record.headers, header] })
  },
}

const HEADER_FROM = {
  fields: {
    type: 'LIST',
    importance: 'HIGH',
    doc: 'The fields that become headers.',
  },
  headers: {
    type: 'LIST',
    importance: 'HIGH',
    doc: 'One header name for each entry of fields.',
  },
  operation: {
    type: 'STRING',
    oneOf: ['move', 'copy'],
    importance: 'HIGH',
    doc: 'Whether a field stays in the record (copy) or is dropped from it (move).',
  },
  'replace.null.with.default': NULL_IS_DEFAULT,
} as const satisfies ConfigKeys

export const headerFrom: TransformClass<typeof HEADER_FROM> = {
  name: 'HeaderFrom',
  package: KAFKA,
  hasParts: true,
  config: HEADER_FROM,
  create({ fields: names, headers, operation, 'replace.null.with.default': nullIsDefault }, part) {
    if (names.length !== headers.length)
      throw new Error("'fields' config must have the same number of elements as 'headers' config.")
    if (names.length === 0) throw new Error("'fields' config must not be empty.")
    const rest = cacheBySchema((schema) =>
      withFields(
        schema,
        (schema.fields ?? []).filter(({ name }) => !names.includes(name)),
      ),
    )
    const headerOf = (data: Data, at: number): Header => {
      const name = names[at] as string
      const value = ownField(requireFields(data, 'header from'), name)
      if (data.schema === null) return { key: headers[at] as string, schema: null, value }
      const field = data.schema.fields?.find((candidate) => candidate.name === name)
      if (field === undefined) throw new DataError(`The record has no field ${name} to put into a header`)
      return {
        key: headers[at] as string,
        schema: field.schema,
        value: nullIsDefault ? fieldValue(value, field) : value,
      }
    }
    return (record) => {
      const data = record[part]
      const added = names.map((_, at) => headerOf(data, at))
      const extended = { ...record, headers: [...record.headers, ...added] }
      if (operation === 'copy') return extended
      const left = Object.entries(requireFields(data, 'header from')).filter(([name]) => !names.includes(name))
      return {
        ...extended,
        [part]: { schema: data.schema === null ? null : rest(data.schema), value: Object.fromEntries(left) },
      }
    }
  },
}
