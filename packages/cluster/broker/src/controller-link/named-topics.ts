import type { Uuid } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import {
  AlterConfigsApi,
  AlterPartitionReassignmentsApi,
  CreatePartitionsApi,
  ElectLeadersApi,
  IncrementalAlterConfigsApi,
} from '@millrace/protocol'
import { decode, DecodeError } from '@millrace/codec'
import type { ForwardRequest } from '../types.ts'

type Request = Pick<ForwardRequest, 'apiKey' | 'apiVersion' | 'body'>
type Resources = readonly { readonly resourceType: number; readonly resourceName: string }[]

/** Kafka's resource type code for topics. */
const TOPIC = 2
const topicResourceNames = (resources: Resources): readonly string[] =>
  resources.flatMap(({ resourceType, resourceName }) => (resourceType === TOPIC ? [resourceName] : []))

/**
 * Maps API keys to functions that extract a request's topic names. Covers the APIs that modify topics but do not
 * support topic IDs.
 */
const NAMES: ReadonlyMap<number, (version: number, body: Uint8Array) => readonly string[]> = new Map([
  [
    AlterConfigsApi.key,
    (version, body) => topicResourceNames(decode(AlterConfigsApi.request, version, body).resources),
  ],
  [
    IncrementalAlterConfigsApi.key,
    (version, body) => topicResourceNames(decode(IncrementalAlterConfigsApi.request, version, body).resources),
  ],
  [
    CreatePartitionsApi.key,
    (version, body) => decode(CreatePartitionsApi.request, version, body).topics.map(({ name }) => name),
  ],
  [
    ElectLeadersApi.key,
    (version, body) => (decode(ElectLeadersApi.request, version, body).topicPartitions ?? []).map(({ topic }) => topic),
  ],
  [
    AlterPartitionReassignmentsApi.key,
    (version, body) => decode(AlterPartitionReassignmentsApi.request, version, body).topics.map(({ name }) => name),
  ],
])

/**
 * Remembers the IDs that a request's topic names had when it arrived, to detect topics that are recreated while the
 * request is delayed.
 */
export class NamedTopics {
  private readonly ids: ReadonlyMap<string, Uuid>

  constructor(request: Request, image: Pick<ClusterImage, 'topicByName'>) {
    this.ids = new Map(
      requestedNames(request).flatMap((name) => {
        const id = image.topicByName(name)?.id
        return id === undefined ? [] : [[name, id] as const]
      }),
    )
  }

  get isEmpty(): boolean {
    return this.ids.size === 0
  }

  /** Whether any of the topics has been recreated under the same name. */
  areReplaced(image: Pick<ClusterImage, 'topicByName'>): boolean {
    for (const [name, id] of this.ids) if ((image.topicByName(name)?.id ?? id) !== id) return true
    return false
  }
}

function requestedNames({ apiKey, apiVersion, body }: Request): readonly string[] {
  try {
    return NAMES.get(apiKey)?.(apiVersion, body) ?? []
  } catch (error) {
    // Leave a malformed request for the controller to reject.
    if (error instanceof DecodeError) return []
    throw error
  }
}
