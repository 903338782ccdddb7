import { ErrorCode, canonicalAddress } from '@millrace/base'
import { QUOTA_ENTITY_TYPES, type QuotaEntity, toQuotaEntity, quotaKey, type QuotaName } from '@millrace/security'
import type { MachineContext } from '../context.ts'
import { duplicates, Rejected, succeeded } from '../outcome.ts'
import type { MetadataRecord } from '../records/records.ts'
import type { Decision, QuotaChange, RequestOf, ResponseOf } from '../requests.ts'
import { quotaRecord } from './security-state.ts'
import type { ImageState } from '../image/state.ts'

/** The quota keys with their maximum value, and whether the value must be an integer. */
type Limits = ReadonlyMap<string, { readonly max: number; readonly whole: boolean }>
const LONG = { max: 2 ** 63, whole: true }
const CLIENT_LIMITS: Limits = new Map([
  ['producer_byte_rate', LONG],
  ['consumer_byte_rate', LONG],
  ['request_percentage', { max: Infinity, whole: false }],
  ['controller_mutation_rate', { max: Infinity, whole: false }],
])
const IP_LIMITS: Limits = new Map([['connection_creation_rate', { max: 0x7fff_ffff, whole: true }]])
const MAX_NAME_LENGTH = 10_000

export function alterQuotas(
  { state }: MachineContext,
  { changes, validateOnly }: RequestOf<'alterQuotas'>,
): Decision<ResponseOf<'alterQuotas'>> {
  const records: MetadataRecord[] = []
  const seen = new Set<string>()
  const known = storedAddresses(state)
  const response = changes.map((change) => {
    try {
      const entity = storedEntity(parseEntity(change), state, known)
      const key = quotaKey(entity)
      if (seen.has(key)) throw rejected('the request changes this quota twice')
      seen.add(key)
      records.push(...recordsFor(state, entity, change))
      return succeeded
    } catch (error) {
      return Rejected.outcome(error)
    }
  })
  return { records: validateOnly ? [] : records, response }
}

function rejected(message: string): Rejected {
  return new Rejected(ErrorCode.INVALID_REQUEST, message)
}

function parseEntity({ entity: parts }: QuotaChange): QuotaEntity {
  if (parts.length === 0) throw rejected('the quota has no entity; name a user, a client-id or an ip')
  for (const { entityType, entityName } of parts) {
    if (!QUOTA_ENTITY_TYPES.includes(entityType))
      throw rejected(`unknown entity type ${quote(entityType)}; use ${QUOTA_ENTITY_TYPES.join(', ')}`)
    if (entityName === '' || (entityName?.length ?? 0) > MAX_NAME_LENGTH)
      throw rejected(`the name of the ${entityType} must have 1 to ${MAX_NAME_LENGTH} characters`)
  }
  const [twice] = duplicates(parts.map(({ entityType }) => entityType))
  if (twice !== undefined) throw rejected(`the entity type ${twice} is specified twice`)
  const entity = toQuotaEntity(parts)
  if (entity.ip === undefined) return entity
  if (parts.length > 1) throw rejected('an ip quota cannot be combined with a user or a client-id')
  if (entity.ip !== null && !/^[0-9a-f.:]+$/i.test(entity.ip))
    throw rejected(`${quote(entity.ip)} is not an IP address`)
  return entity
}

/** The IP quotas, keyed by the normalized address. */
function storedAddresses({ quotas }: ImageState): ReadonlyMap<string, QuotaEntity> {
  const known = new Map<string, QuotaEntity>()
  for (const { entity } of quotas.values())
    if (typeof entity.ip === 'string') known.set(canonicalAddress(entity.ip), entity)
  return known
}

/**
 * Returns the entity under which a quota is stored. An IP address can be written in several ways. If a quota for the
 * address exists, its spelling is reused. Otherwise the address is normalized with `canonicalAddress`.
 */
function storedEntity(
  entity: QuotaEntity,
  { quotas }: ImageState,
  known: ReadonlyMap<string, QuotaEntity>,
): QuotaEntity {
  if (typeof entity.ip !== 'string' || quotas.has(quotaKey(entity))) return entity
  const ip = canonicalAddress(entity.ip)
  return known.get(ip) ?? { ip }
}

function recordsFor(state: ImageState, entity: QuotaEntity, { ops }: QuotaChange): readonly MetadataRecord[] {
  const limits = entity.ip === undefined ? CLIENT_LIMITS : IP_LIMITS
  const old = state.quotas.get(quotaKey(entity))?.limits
  const seen = new Set<string>()
  return ops.flatMap(({ key, value, remove }) => {
    if (seen.has(key)) throw rejected(`the request changes ${quote(key)} twice`)
    seen.add(key)
    const limit = limits.get(key)
    if (limit === undefined) throw rejected(`unknown quota ${quote(key)}; use ${[...limits.keys()].join(', ')}`)
    const next = remove ? null : value
    if (next !== null && !(next > 0 && next <= limit.max && (!limit.whole || Number.isInteger(next))))
      throw rejected(`${key} must be ${limit.whole ? 'an integer' : 'a number'} above 0, not ${next}`)
    const name = key as QuotaName
    return (old?.get(name) ?? null) === next ? [] : [quotaRecord(entity, name, next)]
  })
}

function quote(name: string): string {
  return JSON.stringify(name.slice(0, 100))
}
