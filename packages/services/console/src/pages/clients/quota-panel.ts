import { isDeepStrictEqual } from 'node:util'
import { html, type Markup } from '@millrace/base'
import type { ClientQuotas, QuotaEntity } from '@millrace/client'
import { changePanel } from '../change-panel.ts'
import { buildUrl, type Change, type PageRequest, PageError } from '../page.ts'
import { entityOptions, entityText, LIMITS, limitText, quotaText } from './quotas.ts'

const MB = 1e6
/** Selects the default quota. */
const OTHERS = '*'

/** The quota fields of the form, each with the unit in which users enter its value. */
const FIELDS = [
  { name: 'producer_byte_rate', field: 'writes', text: 'Produce rate', unit: 'MB/s', size: MB },
  { name: 'consumer_byte_rate', field: 'reads', text: 'Consume rate', unit: 'MB/s', size: MB },
  { name: 'request_percentage', field: 'threads', text: 'Request time', unit: '% of a thread', size: 1 },
] as const

type Field = (typeof FIELDS)[number]
type Quotas = ClientQuotas['quotas']
/** The limits to change. A null value removes its limit. */
type Difference = Readonly<Record<string, number | null>>

/** Converts a quota entity to the fields of the form and its URL. */
export function typedEntity({ user, clientId }: QuotaEntity): { readonly user?: string; readonly client?: string } {
  return {
    ...(user === undefined || user === '' ? {} : { user: user ?? OTHERS }),
    ...(clientId === undefined || clientId === '' ? {} : { client: clientId ?? OTHERS }),
  }
}

/** The quota form, with a preview of the change. */
export function quotaPanel(all: readonly ClientQuotas[], { query, visitor }: PageRequest): Markup {
  const entity = parseEntity(query)
  const now = all.find((quota) => isSame(quota.entity, entity))?.quotas ?? {}
  const edited = FIELDS.filter((field) => isEdited(field, query))
  const invalid = edited.find((field) => Number.isNaN(typedLimit(field, query)))
  const difference = Object.fromEntries(
    edited
      .map((field) => [field.name, typedLimit(field, query)] as const)
      .filter(([name, value]) => value !== (now[name] ?? null)),
  )
  const isWhole = invalid === undefined && Object.keys(entity).length > 0 && Object.keys(difference).length > 0
  return html`${renderForm(query, now)}
  ${invalid !== undefined && html`<p class="note err" role="alert">${invalid.text} must be more than 0. For no limit, leave it empty.</p>`}
  ${
    isWhole &&
    changePanel(
      {
        title: `Set a quota for ${entityText(entity)}`,
        rows: Object.entries(difference).map(([name, value]) => ({
          name: LIMITS[name as keyof typeof LIMITS],
          from: now[name] === undefined ? 'no limit' : limitText(name, now[name]),
          to: value === null ? 'no limit' : limitText(name, value),
        })),
        effect: 'Quotas apply per broker. A client that exceeds its quota is throttled; no data is lost.',
        command: formatCommand(entity, difference),
        action: {
          address: '/clients/quota',
          text: 'Set the quota',
          fields: { entity: JSON.stringify(entity), seen: JSON.stringify(now), difference: JSON.stringify(difference) },
        },
        cancel: '/clients',
      },
      visitor,
    )
  }`
}

/** Renders the current limits of the chosen user or client, except in the fields that were edited. */
function renderForm(query: PageRequest['query'], now: Quotas): Markup {
  const { user = '', client = '' } = query
  return html`<form class="ask here" action="/clients" data-live-form aria-labelledby="quota-title">
    <h2 id="quota-title">Quota</h2>
    <input type="hidden" name="change" value="quota" />
    <p class="bar">
      <label for="quota-user">User</label><input id="quota-user" name="user" value="${user}" autocomplete="off" />
    </p>
    <p class="bar">
      <label for="quota-client">Client ID</label
      ><input id="quota-client" name="client" value="${client}" autocomplete="off" />
    </p>
    <p class="soft">Enter a user, a client ID or both. * sets the default quota.</p>
    ${FIELDS.map((each) => {
      const { name, field, text, unit, size } = each
      const current = now[name] === undefined ? '' : now[name] / size
      return html`<p class="bar">
        <input type="hidden" name="${field}-was" value="${current}" />
        <label for="quota-${field}">${text}</label>
        <input
          id="quota-${field}"
          name="${field}"
          type="number"
          min="0"
          step="any"
          value="${isEdited(each, query) ? (query[field] ?? '') : current}"
          placeholder="no limit"
        />
        ${unit}
      </p>`
    })}
    <p class="bar"><button>Preview</button><a class="b" href="/clients" data-close>Close</a></p>
  </form>`
}

function parseEntity({ user = '', client = '' }: PageRequest['query']): QuotaEntity {
  const part = (text: string): string | null => (text === OTHERS ? null : text)
  return {
    ...(user.trim() !== '' && { user: part(user.trim()) }),
    ...(client.trim() !== '' && { clientId: part(client.trim()) }),
  }
}

/** Whether a field differs from what the form had put there, which may have been the limit of another user. */
function isEdited({ field }: Field, query: PageRequest['query']): boolean {
  return (query[field] ?? '') !== (query[`${field}-was`] ?? '')
}

/** Returns the limit in a field: null if the field is empty, and NaN if it is not a valid limit. */
function typedLimit({ field, size }: Field, query: PageRequest['query']): number | null {
  const text = query[field]?.trim() ?? ''
  if (text === '') return null
  // Round away floating-point error, so that 1.001 MB is 1,001,000 bytes and not 1,000,999.9999999999.
  const limit = Number((Number(text) * size).toPrecision(15))
  return limit > 0 && Number.isFinite(limit) ? limit : Number.NaN
}

function formatCommand(entity: QuotaEntity, difference: Difference): string {
  const set = Object.entries(difference).filter(([, value]) => value !== null)
  const removed = Object.keys(difference).filter((name) => difference[name] === null)
  const options = entityOptions(entity)
  return [
    ...(set.length > 0
      ? [`millrace quota set ${set.map(([name, value]) => `${name}=${value}`).join(' ')} ${options}`]
      : []),
    ...(removed.length > 0 ? [`millrace quota remove ${removed.join(' ')} ${options}`] : []),
  ].join('\n')
}

function isSame(one: QuotaEntity, other: QuotaEntity): boolean {
  return one.user === other.user && one.clientId === other.clientId && one.ip === other.ip
}

/** Limits what a user or client may send and read. */
export const setQuota: Change = {
  path: '/clients/quota',
  make: async ({ form, visitor }) => {
    const { entity, seen, difference } = formValues(form)
    const { quotas } = visitor.client.admin
    const [present] = (await quotas.list({ ...entity, strict: true })).filter((quota) => isSame(quota.entity, entity))
    if (!isDeepStrictEqual({ ...present?.quotas }, seen))
      throw new PageError(
        409,
        `This quota was changed concurrently: ${entityText(entity)} ${quotaText(present?.quotas ?? {})}.`,
        'Nothing was changed. Preview the change again.',
      )
    await quotas.alter([{ entity, quotas: difference }])
    const then = Object.entries({ ...seen, ...difference }).filter(
      (entry): entry is [string, number] => entry[1] !== null,
    )
    return { message: `${entityText(entity)}: ${quotaText(Object.fromEntries(then))}.`, to: buildUrl(['clients']) }
  },
}

interface QuotaForm {
  readonly entity: QuotaEntity
  readonly seen: Quotas
  readonly difference: Difference
}

/** Parses the form's JSON fields. Validating their values is left to the client. */
function formValues(form: PageRequest['query']): QuotaForm {
  try {
    const [entity, seen, difference] = [form['entity'], form['seen'], form['difference']].map(
      (text) => JSON.parse(text ?? '') as object | null,
    )
    if (entity instanceof Object && seen instanceof Object && difference instanceof Object)
      return { entity, seen, difference } as QuotaForm
  } catch {
    // Fall through to the error below.
  }
  throw new PageError(400, 'The form has no quota.', 'Reload the Clients page.')
}
