import { ErrorCode } from '@millrace/base'
import { AbsentFieldError } from '@millrace/codec'
import type { Api, ApiVersionsResponse } from '@millrace/protocol'
import { KafkaError } from '../errors.ts'

/** Returns a copy of the API that is limited to versions up to `last`. */
export function withMaxVersion<Q, R>(last: number, api: Api<Q, R>): Api<Q, R> {
  return { ...api, versions: [api.versions[0], last] }
}

/** The API versions and features of one broker. */
export class ApiVersions {
  private readonly broker: string
  private readonly ranges: ReadonlyMap<number, ApiVersionsResponse['apiKeys'][number]>
  private readonly features: ReadonlyMap<string, number>

  /** Without an ApiVersions response, no API counts as supported. */
  constructor(broker: string, response?: ApiVersionsResponse) {
    this.broker = broker
    this.ranges = new Map(response?.apiKeys.map((range) => [range.apiKey, range]))
    this.features = new Map(response?.finalizedFeatures.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]))
  }

  /** The highest version that both sides support; null if there is none. */
  highest({ key, versions }: Api): number | null {
    const range = this.ranges.get(key)
    if (range === undefined || range.minVersion > versions[1] || range.maxVersion < versions[0]) return null
    return Math.min(versions[1], range.maxVersion)
  }

  feature(name: string): number {
    return this.features.get(name) ?? 0
  }

  unsupported(api: Api, detail = 'the broker and this client have no API version in common'): KafkaError {
    return new KafkaError(ErrorCode.UNSUPPORTED_VERSION, `${api.name} at ${this.broker}`, detail)
  }

  /**
   * Converts an `AbsentFieldError` to UNSUPPORTED_VERSION: the request uses a field that the broker's API version
   * lacks. Returns other errors unchanged.
   */
  explain(api: Api, error: unknown): unknown {
    if (!(error instanceof AbsentFieldError)) return error
    return this.unsupported(api, `the broker supports only version ${this.highest(api)}, which lacks ${error.path}`)
  }
}
