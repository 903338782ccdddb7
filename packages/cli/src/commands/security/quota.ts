import { MillraceError } from '@millrace/base'
import type { Admin, ClientQuotas, QuotaEntity } from '@millrace/client'
import { parseRate } from '../../byte-sizes.ts'
import { positive } from '../../command-line/options.ts'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { print, printError, printJson, displayName } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { pairs } from '../../pairs.ts'
import { changeLine, valueText } from '../../setting-changes.ts'

interface EntityOptions extends ClusterOptions {
  readonly user?: string
  readonly userDefaults?: boolean
  readonly client?: string
  readonly clientDefaults?: boolean
  readonly ip?: string
  readonly ipDefaults?: boolean
}

/** The quotas that accept sizes such as 10MB. */
const BYTE_RATES: ReadonlySet<string> = new Set(['producer_byte_rate', 'consumer_byte_rate'])
const NAMES = [...BYTE_RATES, 'request_percentage', 'controller_mutation_rate', 'connection_creation_rate'] as const

/** Lists all quotas, or only those whose entity includes the given names. */
export async function listQuotas(options: EntityOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const found = await admin.quotas.list(parseEntity(options))
    if (options.json === true) for (const { entity, quotas } of found) printJson({ ...entity, quotas })
    else if (found.length === 0) printError('There are no quotas.\n')
    else printTable(['USER', 'CLIENT', 'IP', 'QUOTA', 'LIMIT'], found.flatMap(toRows))
  })
}

function toRows({ entity, quotas }: ClientQuotas): (string | number)[][] {
  const names = [entity.user, entity.clientId, entity.ip].map((name) => (name === null ? '(default)' : (name ?? '-')))
  return Object.entries(quotas).map(([quota, limit]) => [...names, quota, limit])
}

/** Sets the given quotas of an entity, and leaves its other quotas unchanged. */
export async function setQuotas(limits: readonly string[], options: EntityOptions): Promise<void> {
  const entity = oneEntity(options)
  const quotas = Object.fromEntries(Object.entries(pairs(limits)).map(([name, text]) => [name, parseLimit(name, text)]))
  await withClient(options, async ({ admin }) => {
    const before = await fetchQuotas(admin, entity)
    await admin.quotas.alter([{ entity, quotas }])
    if (options.json === true) return printJson({ ...entity, quotas })
    const texts = Object.entries(quotas).map(([name, limit]) => `${name}=${limit}`)
    print(`Set ${texts.join(', ')} for ${formatEntity(entity)}.\n`)
    for (const [name, limit] of Object.entries(quotas))
      print(changeLine(name, valueText(name, before[name]), valueText(name, limit)))
  })
}

function parseLimit(name: string, text: string): number {
  checkName(name)
  try {
    return BYTE_RATES.has(name) ? parseRate(text) : positive(text)
  } catch {
    // Fall through to the error below, which includes the quota's name.
  }
  const example = BYTE_RATES.has(name) ? 'a size per second, such as 10MB' : 'a positive number'
  throw new UsageError(`${name}: "${text}" is not a valid limit`, `Give ${example}.`)
}

/** Removes the named quotas of an entity, or all of its quotas if none are named. */
export async function removeQuotas(names: readonly string[], options: EntityOptions & ConfirmOptions): Promise<void> {
  const entity = oneEntity(options)
  names.forEach(checkName)
  await withClient(options, async ({ admin }) => {
    const before = await fetchQuotas(admin, entity)
    const removed = names.length === 0 ? Object.keys(before) : names
    const missing = names.filter((name) => before[name] === undefined)
    const detail = missing.length < names.length ? ` It has no ${missing.join(', ')}. Nothing was removed.` : ''
    if (removed.length === 0 || missing.length > 0)
      throw new MillraceError('REQUEST_REFUSED', `There is no such quota for ${formatEntity(entity)}.${detail}`, {
        fix: 'List the quotas: millrace quota list',
      })
    const effects = () =>
      removed.map(
        (name) => `The ${name} of ${valueText(name, before[name])} will no longer apply to ${formatEntity(entity)}.`,
      )
    if (!(await confirm(options, { question: 'Remove these quotas?', effects }))) return
    await admin.quotas.alter([{ entity, quotas: Object.fromEntries(removed.map((name) => [name, null])) }])
    if (options.json === true) return printJson({ ...entity, removed })
    print(`Removed ${removed.join(', ')} for ${formatEntity(entity)}.\n`)
    for (const name of removed) print(changeLine(name, valueText(name, before[name]), valueText(name, null)))
  })
}

async function fetchQuotas(admin: Admin, entity: QuotaEntity): Promise<ClientQuotas['quotas']> {
  const [found] = await admin.quotas.list({ ...entity, strict: true })
  return found?.quotas ?? {}
}

function checkName(name: string): void {
  if (!NAMES.some((known) => known === name))
    throw new UsageError(`There is no quota "${name}".`, `Use ${NAMES.join(', ')}.`)
}

function oneEntity(options: EntityOptions): QuotaEntity {
  const entity = parseEntity(options)
  if (Object.keys(entity).length > 0) return entity
  throw new UsageError(
    'No quota entity was given.',
    'Use --user NAME, --client ID, both, or --ip ADDRESS. For default quotas, use --user-defaults, --client-defaults or --ip-defaults.',
  )
}

function parseEntity(options: EntityOptions): QuotaEntity {
  return {
    ...entityComponent('user', options.user, options.userDefaults),
    ...entityComponent('clientId', options.client, options.clientDefaults),
    ...entityComponent('ip', options.ip, options.ipDefaults),
  }
}

function entityComponent(key: keyof QuotaEntity, name: string | undefined, isDefault = false): QuotaEntity {
  if (isDefault) return { [key]: null }
  return name === undefined ? {} : { [key]: name }
}

function formatEntity({ user, clientId, ip }: QuotaEntity): string {
  const part = (what: string, name: string | null | undefined): string[] =>
    name === undefined ? [] : [name === null ? `every other ${what}` : `${what} ${displayName(name)}`]
  return [...part('user', user), ...part('client', clientId), ...part('address', ip)].join(' with ')
}
