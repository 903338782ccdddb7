import { argument, sizeIn } from '@millrace/base'
import { AlterClientQuotasApi, DescribeClientQuotasApi } from '@millrace/protocol'
import { checkResponse } from '../cluster/check-response.ts'
import { check } from '../options.ts'
import { namedArguments, changeOptions, either, options as limits } from './arguments.ts'
import type { AdminCalls, CallOptions } from './calls.ts'
import { unwrapAll, toChangeOutcome } from './outcomes.ts'
import type { ChangeOptions } from './topics.ts'

const { flag, listOf, numberAtLeast, objectOf, oneOf, optional, orNull, text, recordOf } = argument

/** The entity that a quota applies to: a user, a client id, both, or an IP address. Null means the default entity. */
export interface QuotaEntity {
  /** The user to whom the quota applies. Null stands for the default of all users. */
  readonly user?: string | null
  /** The client ID to which the quota applies. Null stands for the default of all client IDs. */
  readonly clientId?: string | null
  /** The IP address to which the quota applies. Null stands for the default of all addresses. */
  readonly ip?: string | null
}

/** The quotas of an entity, by Kafka's names, such as `producer_byte_rate`. */
export interface ClientQuotas {
  readonly entity: QuotaEntity
  readonly quotas: Readonly<Record<string, number>>
}

/** New quotas of an entity; null removes one. A byte rate may be a size, such as `10MB`. */
export interface QuotaChange<Value extends number | string = number> {
  readonly entity: QuotaEntity
  readonly quotas: Readonly<Record<string, Value | null>>
}

/**
 * A filter for quota entities. `any` matches every name, and also the default entity. Unless `strict` is set, omitted
 * fields match anything. For example, a filter for a user also matches that user's per-client quotas.
 */
export interface QuotaFilter {
  /** Selects the quotas of this user, of the default user (null), or of any user. */
  readonly user?: string | null | { readonly any: true }
  /** Selects the quotas of this client ID, of the default client ID (null), or of any client ID. */
  readonly clientId?: string | null | { readonly any: true }
  /** Selects the quotas of this IP address, of the default address (null), or of any address. */
  readonly ip?: string | null | { readonly any: true }
  /**
   * Matches only entities that have no fields besides those in the filter. For example, a filter for a user then
   * excludes that user's per-client quotas. Default false.
   */
  readonly strict?: boolean
}

const ENTITY_TYPES = { user: 'user', clientId: 'client-id', ip: 'ip' } as const
type EntityKey = keyof typeof ENTITY_TYPES
const ENTITY_KEYS = Object.keys(ENTITY_TYPES) as readonly EntityKey[]

// How a filter matches the name of an entity.
const EXACT = 0
const DEFAULT = 1
const ANY = 2

/** Describes and alters client quotas. */
export class QuotaAdmin {
  private readonly calls: AdminCalls

  constructor(calls: AdminCalls) {
    this.calls = calls
  }

  /** The quotas that match a filter, or all. */
  async list(filter: QuotaFilter = {}, options: CallOptions = {}): Promise<readonly ClientQuotas[]> {
    check('admin.quotas.list', QUOTAS.list, { filter, options })
    const components = ENTITY_KEYS.filter((key) => filter[key] !== undefined).map((key) => {
      const wanted = filter[key] ?? null
      if (typeof wanted === 'string') return { entityType: ENTITY_TYPES[key], matchType: EXACT, match: wanted }
      return { entityType: ENTITY_TYPES[key], matchType: wanted === null ? DEFAULT : ANY, match: null }
    })
    return this.calls.retry(options, 'client quotas', async (call) => {
      const response = await call.sendToAny(DescribeClientQuotasApi, { components, strict: filter.strict ?? false })
      checkResponse(response, 'client quotas')
      return (response.entries ?? []).map(({ entity, values }) => ({
        entity: Object.fromEntries(entity.map((part) => [toEntityKey(part.entityType), part.entityName])),
        quotas: Object.fromEntries(values.map(({ key, value }) => [key, value])),
      }))
    })
  }

  /**
   * Sets and removes quotas. Quotas that are not mentioned stay unchanged. Rejects with `BatchError` if any entity
   * fails.
   */
  async alter(changes: readonly QuotaChange<number | string>[], options: ChangeOptions = {}): Promise<void> {
    check('admin.quotas.alter', QUOTAS.alter, { changes, options })
    const outcomes = await this.calls.run(options, (call) =>
      call.runBatch('client quotas', changes, async (open) => {
        const { entries } = await call.sendToController(AlterClientQuotasApi, {
          entries: open.map(({ entity, quotas }) => ({
            entity: toComponents(entity),
            ops: Object.entries(quotas).map(([key, value]) => ({
              key,
              value: typeof value === 'string' ? sizeIn(value) : (value ?? 0),
              remove: value === null,
            })),
          })),
          validateOnly: options.validateOnly ?? false,
        })
        const responses = new Map(entries.map((entry) => [canonicalName(entry.entity), entry]))
        return open.map(({ entity }) =>
          toChangeOutcome(responses.get(canonicalName(toComponents(entity))), `quotas of ${formatEntity(entity)}`),
        )
      }),
    )
    unwrapAll('quotas', outcomes)
  }
}

interface EntityComponent {
  readonly entityType: string
  readonly entityName: string | null
}

function toComponents(entity: QuotaEntity): readonly EntityComponent[] {
  return ENTITY_KEYS.filter((key) => entity[key] !== undefined).map((key) => ({
    entityType: ENTITY_TYPES[key],
    entityName: entity[key] ?? null,
  }))
}

function toEntityKey(entityType: string): string {
  return ENTITY_KEYS.find((key) => ENTITY_TYPES[key] === entityType) ?? entityType
}

/** Returns an order-independent key for a quota entity, because brokers return its components in any order. */
function canonicalName(entity: readonly EntityComponent[]): string {
  const texts = entity.map(({ entityType, entityName }) => JSON.stringify([entityType, entityName]))
  return texts.toSorted().join()
}

function formatEntity(entity: QuotaEntity): string {
  return toComponents(entity)
    .map(({ entityType, entityName }) => `${entityType} ${entityName ?? '(default)'}`)
    .join(', ')
}

const entityPart = optional(orNull(text))
const any = objectOf<{ readonly any: true }>('{ any: true }', { any: oneOf(true) })
const wantedPart = optional(either('a string, null or { any: true }', orNull(text), any))
const filterKind = objectOf<QuotaFilter>('a filter', {
  user: wantedPart,
  clientId: wantedPart,
  ip: wantedPart,
  strict: optional(flag),
})
const size: argument.Validator = {
  expected: 'a size',
  fits: (value) => typeof value === 'string' && /b$/i.test(value) && sizeIn(value, { isRate: true }) >= 0,
}
const change = objectOf<QuotaChange<number | string>>('an object with entity and quotas', {
  entity: objectOf<QuotaEntity>('an object such as { user }', {
    user: entityPart,
    clientId: entityPart,
    ip: entityPart,
  }),
  quotas: recordOf(
    orNull(either('a non-negative number, or a size such as "10MB"', numberAtLeast(0), size)),
    'an object of quotas',
  ),
})

const QUOTAS = {
  list: namedArguments({ filter: filterKind, options: limits }),
  alter: namedArguments({ changes: listOf(change, 'a list of { entity, quotas }'), options: changeOptions }),
}
