// Builds the response with which a broker would reject a request. It is derived from the API's schema: the response
// repeats the topics, partitions or groups of the request, each with the error code.
import { type ErrorCode, ZERO_UUID } from '@millrace/base'
import { ApiVersionsApi, encodeRequest, encodeResponse, type RequestHeader } from '@millrace/protocol'

type Fields = RequestHeader['api']['response']['fields']
type Type = Exclude<Fields[string], { readonly kind: 'field' }>
type Struct = Readonly<Record<string, unknown>>

const ERROR_FIELD = /^(errorCode|partitionErrorCode|acknowledgeErrorCode)$/
/** The fields of a response that identify an item, with the other names that requests have for them. */
const IDENTIFIERS: Readonly<Record<string, readonly string[]>> = {
  name: ['topic'],
  topicName: ['name'],
  topic: [],
  topicId: [],
  index: [],
  partition: [],
  partitionId: [],
  partitionIndex: ['partition'],
  groupId: [],
  memberId: [],
  key: [],
  transactionalId: [],
  resourceType: [],
  resourceName: [],
}
const EMPTY: Readonly<Partial<Record<Type['kind'], unknown>>> = {
  array: [],
  string: '',
  uuid: ZERO_UUID,
  bool: false,
  bytes: new Uint8Array(),
  records: new Uint8Array(),
  int64: -1,
}

/** The frames that replace a rejected request and its response. */
export interface Rejection {
  /** A request without any effect. The node answers it in turn, which keeps the responses of a connection in order. */
  readonly request: Uint8Array
  readonly response: readonly Uint8Array[]
}

/** Rejects a request. Returns null for `acks=0`, where a broker reports an error by closing the connection. */
export function rejectRequest(header: RequestHeader, request: unknown, code: ErrorCode): Rejection | null {
  const { api, apiVersion, correlationId, clientId } = header
  if ((request as Struct)['acks'] === 0) return null
  const response = buildStruct(api.response.fields, request, { version: apiVersion, code })
  // The top-level error of these APIs is about the session, so it is used only if the request names no topic.
  const isPerTopic = /^(Fetch|Metadata)$/.test(api.name) && requestedItems(request, 'topics').length > 0
  const empty = { clientSoftwareName: '', clientSoftwareVersion: '' }
  return {
    request: Buffer.concat(encodeRequest(ApiVersionsApi, 0, correlationId, clientId, empty)),
    response: encodeResponse(api, apiVersion, correlationId, { ...response, ...(isPerTopic && { errorCode: 0 }) }),
  }
}

function buildStruct(
  fields: Fields,
  item: unknown,
  context: { readonly version: number; readonly code: ErrorCode },
): Struct {
  const { version, code } = context
  const build = (name: string, declared: Fields[string]): unknown => {
    if (declared.kind === 'field') {
      const isPresent = declared.tag === null && version >= declared.min && version <= declared.max
      return isPresent ? build(name, declared.type) : declared.fallback
    }
    const { kind, fields: nested, nullableSince } = declared
    if (ERROR_FIELD.test(name)) return code
    if (kind === 'array' && nested !== null && hasErrorField(nested))
      return requestedItems(item, name).map((element) => buildStruct(nested, element, context))
    if (kind === 'struct') return version >= (nullableSince ?? Infinity) ? null : buildStruct(nested ?? {}, {}, context)
    if (name === 'errorMessage') return 'the test cluster has rejected this request'
    const empty = EMPTY[kind] ?? (/(?<!session)Id$|Epoch$|Replica$/.test(name) ? -1 : 0)
    const given = identifier(item, name)
    return typeof given === typeof empty ? given : empty
  }
  return Object.fromEntries(Object.entries(fields).map(([name, declared]) => [name, build(name, declared)]))
}

function hasErrorField(fields: Fields): boolean {
  return Object.entries(fields).some(
    ([name, declared]) =>
      ERROR_FIELD.test(name) || hasErrorField((declared.kind === 'field' ? declared.type : declared).fields ?? {}),
  )
}

/** Returns the list of a request that has this name, or else its first list that is not empty. */
function requestedItems(item: unknown, name: string): readonly unknown[] {
  const named = (item as Struct)[name]
  if (Array.isArray(named)) return named
  return Object.values(item as Struct).find((list): list is unknown[] => Array.isArray(list) && list.length > 0) ?? []
}

/** Returns the value of an identifying field. An item of a request is a struct, or only a name or an index. */
function identifier(item: unknown, name: string): unknown {
  const others = IDENTIFIERS[name]
  if (others === undefined) return undefined
  if (typeof item !== 'object') return name === 'topicId' ? undefined : item
  return [name, ...others].map((field) => (item as Struct)[field]).find((value) => value !== undefined)
}
