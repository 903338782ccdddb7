import type { Message } from '@millrace/codec'

/** One of Kafka's APIs: its request and its response, in all supported versions. */
export interface Api<Q = unknown, R = unknown> {
  readonly key: number
  readonly name: string
  /** The versions that can be decoded and encoded, both inclusive. */
  readonly versions: readonly [min: number, max: number]
  /**
   * The versions listed in ApiVersions responses. They equal `versions`, unless some client needs to see a wider range
   * (see `ProduceApi`).
   */
  readonly advertised: readonly [min: number, max: number]
  /** The first flexible version, or null if there is none. */
  readonly flexible: number | null
  readonly request: Message<Q>
  readonly response: Message<R>
}

/** Combines a request and its response. */
export function api<Q, R>(
  request: Message<Q>,
  response: Message<R>,
  advertised: readonly [min: number, max: number] = request.versions,
): Api<Q, R> {
  const { key, versions, flexible } = request
  if (
    key === null ||
    key !== response.key ||
    flexible !== response.flexible ||
    versions.join() !== response.versions.join()
  )
    throw new RangeError(`${request.name} and ${response.name} have different keys or versions`)
  return Object.freeze({
    key,
    name: request.name.replace(/Request$/, ''),
    versions,
    advertised,
    flexible,
    request,
    response,
  })
}
