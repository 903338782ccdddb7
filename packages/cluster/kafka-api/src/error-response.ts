import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { Api } from '@millrace/protocol'

type FieldMap = Api['response']['fields']
type Declared = FieldMap[string]
type Type = Exclude<Declared, { readonly kind: 'field' }>

const NO_BYTES = new Uint8Array(0)

/** Whether this version of the API's response has a top-level `errorCode` field. */
export function hasError({ response }: Api, version: number): boolean {
  const { errorCode } = response.fields
  return errorCode !== undefined && isInVersion(errorCode, version)
}

/**
 * Builds an INVALID_REQUEST response for an undecoded request, including the reason if the response has a message
 * field.
 */
export function errorResponse({ response }: Api, version: number, reason: string): unknown {
  const { errorMessage } = response.fields
  return {
    ...emptyStruct(response.fields, version),
    errorCode: ErrorCode.INVALID_REQUEST,
    ...(errorMessage !== undefined && isInVersion(errorMessage, version) && { errorMessage: reason }),
  }
}

function isInVersion(declared: Declared, version: number): boolean {
  return declared.kind !== 'field' || (version >= declared.min && version <= declared.max)
}

function emptyStruct(fields: FieldMap, version: number): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(fields).map(([name, declared]) => {
      if (declared.kind !== 'field') return [name, emptyValue(declared, version)]
      return [
        name,
        isInVersion(declared, version) && declared.tag === null
          ? emptyValue(declared.type, version)
          : declared.fallback,
      ]
    }),
  )
}

function emptyValue({ kind, nullableSince, fields }: Type, version: number): unknown {
  if (kind === 'array') return []
  if (nullableSince !== null && version >= nullableSince) return null
  switch (kind) {
    case 'struct':
      return emptyStruct(fields ?? {}, version)
    case 'string':
      return ''
    case 'uuid':
      return ZERO_UUID
    case 'bool':
      return false
    case 'bytes':
    case 'records':
      return NO_BYTES
    default:
      return 0
  }
}

/**
 * Where a struct's error codes are. If `nested` is null, the field is itself an error code. Otherwise the field is a
 * struct, or an array of structs, with error codes inside.
 */
type ErrorFields = readonly { readonly name: string; readonly nested: ErrorFields | null }[]

const ERROR_FIELDS = new Map<Api, ErrorFields>()
/**
 * The names of the error code fields. `topicConfigErrorCode` is excluded, because it does not mean that the request
 * failed.
 */
const ERROR_NAMES: ReadonlySet<string> = new Set(['errorCode', 'partitionErrorCode', 'acknowledgeErrorCode'])

/** Returns the first error code at any depth of a response, or NONE. */
export function firstError(api: Api, response: unknown): ErrorCode {
  let fields = ERROR_FIELDS.get(api)
  if (fields === undefined) ERROR_FIELDS.set(api, (fields = errorFields(api.response.fields)))
  return findError(fields, response)
}

function errorFields(fields: FieldMap): ErrorFields {
  return Object.entries(fields).flatMap(([name, declared]): ErrorFields => {
    if (ERROR_NAMES.has(name)) return [{ name, nested: null }]
    const nested = errorFields((declared.kind === 'field' ? declared.type : declared).fields ?? {})
    return nested.length === 0 ? [] : [{ name, nested }]
  })
}

function findError(fields: ErrorFields, value: unknown): ErrorCode {
  let error: ErrorCode = ErrorCode.NONE
  if (Array.isArray(value)) for (const element of value) error ||= findError(fields, element)
  else
    for (const { name, nested } of fields) {
      const field = (value as Readonly<Record<string, unknown>>)[name] ?? null
      if (field !== null) error ||= nested === null ? (field as ErrorCode) : findError(nested, field)
    }
  return error
}
