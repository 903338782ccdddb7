import { ErrorCode } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { ListConfigResourcesRequest, ListConfigResourcesResponse } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { onCluster } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import type { HandlerDeps } from '../handler-deps.ts'
import { ResourceType } from '../settings/resource-types.ts'

type Resource = ListConfigResourcesResponse['configResources'][number]

const ALL_TYPES: readonly number[] = Object.values(ResourceType)
/** The first version that can filter by resource type. Version 0 always lists client metrics. */
const TYPES_SINCE = 1

/**
 * Lists the resources that have settings: all topics, the live brokers, and the groups with at least one override.
 * Millrace has no client metrics resources, so none are listed.
 */
export function listConfigResources(
  exchange: Exchange<ListConfigResourcesResponse>,
  { resourceTypes }: ListConfigResourcesRequest,
  { broker }: HandlerDeps,
): void {
  const types = exchange.version < TYPES_SINCE ? [ResourceType.CLIENT_METRICS] : resourceTypes
  const requested = new Set<number>(types.length === 0 ? ALL_TYPES : types)
  const allKnown = [...requested].every((type) => ALL_TYPES.includes(type))
  exchange.respond({
    throttleTimeMs: 0,
    errorCode: allKnown ? ErrorCode.NONE : ErrorCode.UNSUPPORTED_VERSION,
    configResources: allKnown ? [...requested].flatMap((type) => listResources(broker.image, type)) : [],
  })
}

function listResources(image: ClusterImage, resourceType: number): Resource[] {
  return Array.from(resourceNames(image, resourceType), (resourceName) => ({ resourceName, resourceType }))
}

function resourceNames(image: ClusterImage, resourceType: number): Iterable<string> {
  switch (resourceType) {
    case ResourceType.TOPIC:
      return Array.from(image.topics.values(), ({ name }) => name)
    case ResourceType.BROKER:
    case ResourceType.BROKER_LOGGER:
      return [...image.brokers.values()].filter(({ fenced }) => !fenced).map(({ id }) => String(id))
    case ResourceType.GROUP:
      return image.configured('group').keys()
    default:
      return []
  }
}

export const listConfigResourcesAccess = onCluster<ListConfigResourcesRequest, ListConfigResourcesResponse>(
  Operation.DESCRIBE_CONFIGS,
  (_request, { errorCode }) => ({ throttleTimeMs: 0, errorCode, configResources: [] }),
)
