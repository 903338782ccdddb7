import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { Api } from '@millrace/protocol'

type FieldMap = Api['response']['fields']
type Declared = FieldMap[string]
type Type = Exclude<Declared, { readonly kind: 'field' }>

const NO_BYTES = new Uint8Array(0)

/** Whether the response of an API has an error for the whole request in this version. */
export function hasError({ response }: Api, version: number): boolean {
  const { errorCode } = response.fields
  return errorCode !== undefined && isInVersion(errorCode, version)
}

/** INVALID_REQUEST for a request that was not decoded, with its reason where the response has a field for it. */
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
