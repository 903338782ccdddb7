/** The limits that a quota can set. */
export type QuotaName =
  | 'producer_byte_rate'
  | 'consumer_byte_rate'
  | 'request_percentage'
  | 'controller_mutation_rate'
  | 'connection_creation_rate'

/**
 * Identifies whom a quota applies to: a user, a client ID, both, or an IP address. An absent field is ignored when
 * matching. A null field denotes the default quota, which applies to every name that has no quota of its own.
 */
export interface QuotaEntity {
  readonly user?: string | null
  readonly clientId?: string | null
  readonly ip?: string | null
}

/** The limits of one entity. */
export interface ClientQuota {
  readonly entity: QuotaEntity
  readonly limits: ReadonlyMap<QuotaName, number>
}

/** One component of a quota entity, as represented in requests and the metadata log. */
export interface QuotaEntityPart {
  readonly entityType: string
  readonly entityName: string | null
}

/** The fields of an entity, with Kafka's names for them. */
const ENTITY_TYPES = { user: 'user', clientId: 'client-id', ip: 'ip' } as const
const FIELDS = ['user', 'clientId', 'ip'] as const
export const QUOTA_ENTITY_TYPES: readonly string[] = Object.values(ENTITY_TYPES)

/** Returns a string that uniquely identifies the entity. */
export function quotaKey(entity: QuotaEntity): string {
  return JSON.stringify(quotaEntityParts(entity))
}

export function quotaEntityParts(entity: QuotaEntity): QuotaEntityPart[] {
  const parts: QuotaEntityPart[] = []
  for (const field of FIELDS) {
    const entityName = entity[field]
    if (entityName !== undefined) parts.push({ entityType: ENTITY_TYPES[field], entityName })
  }
  return parts
}

/** The inverse of {@link quotaEntityParts}. The parts may be in any order. */
export function toQuotaEntity(parts: readonly QuotaEntityPart[]): QuotaEntity {
  const entity: { -readonly [K in keyof QuotaEntity]: QuotaEntity[K] } = {}
  for (const field of FIELDS) {
    const part = parts.find(({ entityType }) => entityType === ENTITY_TYPES[field])
    if (part !== undefined) entity[field] = part.entityName
  }
  return entity
}
