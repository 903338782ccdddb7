// Makes the largest requests that the protocol allows, from the declarations of the messages.
import { LONG_MAX, ZERO_UUID } from '@millrace/base'
import { type Api, encodeRequest } from '@millrace/protocol'

type FieldMap = Api['request']['fields']
type Type = Exclude<FieldMap[string], { readonly kind: 'field' }>

/**
 * The ways to fill a list of names in a request: one existing name repeated, distinct unknown names, or unknown names
 * of maximum length. ACLs deny access to half of the names.
 */
export const CONTENTS = ['repeated', 'distinct', 'long'] as const
export type Content = (typeof CONTENTS)[number]

/** The names of existing resources, so that requests find something. */
export interface Known {
  readonly topic: string
  readonly topicId: string
  readonly group: string
  readonly partitions: number
}

export interface LargestRequest {
  readonly api: Api
  readonly version: number
  /** The list that is filled, such as `topics.partitions`. */
  readonly list: string
  readonly content: Content
  readonly value: unknown
}

interface Sizes {
  /** The maximum number of elements in a list. */
  readonly elements: number
  /** The maximum size of a request in bytes. */
  readonly bytes: number
}

/** The maximum string length in the protocol. */
const LONGEST = 32_767

/** Builds one request for each combination of a list in the API and a kind of content. */
export function largestRequests(api: Api, version: number, known: Known, sizes: Sizes): LargestRequest[] {
  const lists = listPaths(api.request.fields, version)
  return lists.flatMap((list) =>
    CONTENTS.flatMap((content) => {
      const valueWith = (count: number): unknown =>
        new Filler({ known, version, list, content, count }).struct(api.request.fields, '')
      const bytesWith = (count: number): number =>
        Buffer.concat(encodeRequest(api, version, 1, null, valueWith(count))).length
      // Estimate the bytes per element from a hundred elements, to keep the request within the frame size.
      const perElement = (bytesWith(101) - bytesWith(1)) / 100
      // Each element also contains one element of every nested list.
      const inner = lists.filter((nested) => nested.startsWith(`${list}.`)).length
      const count = Math.min(
        Math.floor((sizes.elements - lists.length) / (1 + inner)),
        Math.floor((sizes.bytes - 40_000) / perElement),
      )
      return [{ api, version, list, content, value: valueWith(count) }]
    }),
  )
}

/** The paths of all lists in a message. */
function listPaths(fields: FieldMap, version: number, path = ''): string[] {
  return Object.entries(fields).flatMap(([name, declared]) => {
    if (declared.kind === 'field' && (version < declared.min || version > declared.max)) return []
    const type = declared.kind === 'field' ? declared.type : declared
    const own = `${path}${name}`
    const inner = type.fields === null ? [] : listPaths(type.fields, version, `${own}.`)
    return type.kind === 'array' ? [own, ...inner] : inner
  })
}

interface FillerOptions {
  readonly known: Known
  readonly version: number
  readonly list: string
  readonly content: Content
  readonly count: number
}

class Filler {
  private readonly options: FillerOptions
  private at = 0

  constructor(options: FillerOptions) {
    this.options = options
  }

  struct(fields: FieldMap, path: string): Record<string, unknown> {
    const { version } = this.options
    return Object.fromEntries(
      Object.entries(fields).map(([name, declared]) => {
        if (declared.kind !== 'field') return [name, this.value(declared, name, path)]
        const isPresent = version >= declared.min && version <= declared.max
        return [name, isPresent ? this.value(declared.type, name, path) : declared.fallback]
      }),
    )
  }

  private value(type: Type, name: string, path: string): unknown {
    const own = `${path}${name}`
    switch (type.kind) {
      case 'struct':
        return this.struct(type.fields ?? {}, `${own}.`)
      case 'array':
        return Array.from({ length: own === this.options.list ? this.options.count : 1 }, () => {
          if (own === this.options.list) this.at++
          return this.value(type.element as Type, name, path)
        })
      case 'string':
        return this.text(own, type)
      case 'uuid':
        return this.uuid()
      case 'bool':
        // Set `validateOnly` where it exists, so that the request changes nothing.
        return name === 'validateOnly' || name.startsWith('include')
      case 'bytes':
      case 'records':
        return type.nullableSince === null ? new Uint8Array(0) : null
      default:
        return this.number(name)
    }
  }

  private text(path: string, type: Type): string | null {
    const { known, content } = this.options
    if (/member|instance|rack|reason|assignor|regex|pattern/i.test(path) && type.nullableSince !== null) return null
    const isInList = path.startsWith(this.options.list)
    if (!isInList || content === 'repeated') return /group/i.test(path) ? known.group : known.topic
    const text = `${this.at % 2 === 0 ? 'denied' : content}-${this.at}`
    return content === 'long' ? text.padEnd(LONGEST, 'x') : text
  }

  private uuid(): string {
    const { content, known } = this.options
    if (content === 'repeated') return known.topicId
    return content === 'long'
      ? ZERO_UUID
      : Buffer.from(`uuid${String(this.at).padStart(12, '0')}`).toString('base64url')
  }

  private number(name: string): number {
    const { content, known } = this.options
    if (/partition|index/i.test(name)) return content === 'repeated' ? 0 : this.at % known.partitions
    if (/timeout|maxWait/i.test(name)) return 1000
    if (/type/i.test(name)) return 2
    if (/maxBytes|limit/i.test(name)) return 1_000_000
    if (name === 'highWatermark') return LONG_MAX
    return /acks|epoch|generation|replicaId|producerId|timestamp/i.test(name) ? -1 : 0
  }
}
