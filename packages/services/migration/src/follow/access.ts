import {
  type Acl,
  type Client,
  type ClientQuotas,
  findAuthorizationError,
  isAuthorizationError,
} from '@millrace/client'
import { listAcls } from '../authorization.ts'

/** The ACLs and quotas that the last poll found. Each is undefined until it has been read once. */
export interface SeenAccess {
  readonly acls?: SeenAcls | undefined
  readonly quotas?: SeenQuotas | undefined
}

/** What the source had at an earlier poll of any node. The quotas are keyed by entity and quota name. */
export interface SourceAccess {
  readonly acls: readonly Acl[]
  readonly quotas: ReadonlyMap<string, number>
}

interface SeenAcls {
  /**
   * The source's ACLs. An ACL that the source has revoked stays in this list until it has been removed from the target
   * cluster too.
   */
  readonly theirs: readonly Acl[]
  /**
   * The target cluster's ACLs. An ACL that was revoked at the target stays in this list while the source still has it,
   * so that it is not copied again.
   */
  readonly held: readonly Acl[]
}

/** The quotas of the last poll, keyed by entity and quota name. */
type SeenQuotas = ReadonlyMap<string, SeenQuota>

interface Quota {
  readonly entity: ClientQuotas['entity']
  readonly name: string
  readonly theirs: number | null
  readonly own: number | null
}

interface SeenQuota extends Quota {
  /** Whether the source has changed the quota, and this cluster has yet to apply the change. */
  readonly isWaiting: boolean
}

export interface CopiedAccess extends SeenAccess {
  /** The requests that either cluster has rejected. */
  readonly problems: readonly AccessProblem[]
}

/** Why ACLs or quotas were not copied. */
export interface AccessProblem {
  readonly message: string
  /**
   * Whether the problem prevents a promotion. It does if the target cluster would deny applications access, or if the
   * migration lacks a permission. Unsupported quotas do not block a promotion.
   */
  readonly blocksPromotion: boolean
}

/**
 * Copies ACLs and quotas from the source cluster, and returns the `before` argument for the next poll. A rejected
 * change does not block the other changes.
 *
 * Two clusters may mirror each other, each polling the other. These rules make that safe:
 * - The first poll copies everything.
 * - Later, an entry is copied only after two consecutive polls have seen it. The delay lets the source notice the entry
 *   in a poll of its own, so that it does not mistake the copy for a new change.
 * - An entry that the source has removed since the last poll is removed at once. Any other entry that exists only at
 *   the target is kept.
 * - Changes and revocations made at the target are kept, because the source's entry may be a stale copy.
 */
export async function copyAccess(clusters: AccessClusters, before: SeenAccess = {}): Promise<CopiedAccess> {
  const { source, target, confirmSource, stored = { acls: [], quotas: new Map() } } = clusters
  const problems: AccessProblem[] = []
  const failed = (what: Kind) => (error: Error) => void problems.push(accessProblem(what, error))
  const pollOf = (what: Kind): Poll => ({
    target,
    stored,
    succeeds: (call) => call.then(() => true, failed(what)).then((isDone) => isDone === true),
  })
  const sourceAcls = await listAcls(source).catch(failed('ACLs'))
  const sourceQuotas = await source.admin.quotas.list().catch(failed('quotas'))
  await confirmSource?.()
  let { acls, quotas } = before
  if (sourceAcls !== undefined) acls = (await syncAcls(pollOf('ACLs'), sourceAcls, acls).catch(failed('ACLs'))) ?? acls
  if (sourceQuotas !== undefined)
    quotas = (await syncQuotas(pollOf('quotas'), sourceQuotas, quotas).catch(failed('quotas'))) ?? quotas
  return { acls, quotas, problems }
}

/** Returns the problems that would prevent copying ACLs and quotas, as far as read-only requests can tell. */
export async function checkAccess({ source, target }: AccessClusters): Promise<readonly AccessProblem[]> {
  const problems: AccessProblem[] = []
  const failed = (what: Kind) => (error: Error) => void problems.push(accessProblem(what, error))
  for (const client of [source, target]) {
    await listAcls(client).catch(failed('ACLs'))
    await client.admin.quotas.list().catch(failed('quotas'))
  }
  return problems
}

type Kind = 'ACLs' | 'quotas'

function accessProblem(what: Kind, error: Error): AccessProblem {
  const { message } = findAuthorizationError(error) ?? error
  return {
    message: `${what} cannot be copied: ${message}`,
    blocksPromotion: what === 'ACLs' || isAuthorizationError(error),
  }
}

interface AccessClusters {
  readonly source: Client
  readonly target: Client
  /**
   * Called after reading the source and before changing the target. Rejects if the responses may have come from a
   * cluster other than the expected source.
   */
  readonly confirmSource?: () => Promise<void>
  readonly stored?: SourceAccess | undefined
}

interface Poll {
  readonly stored: SourceAccess
  readonly target: Client
  /** Awaits a call, reports any failure, and returns whether it succeeded. */
  readonly succeeds: (call: Promise<unknown>) => Promise<boolean>
}

async function syncAcls(
  { target, stored, succeeds }: Poll,
  wanted: readonly Acl[] | null,
  before: SeenAcls | undefined,
): Promise<SeenAcls> {
  const own = wanted === null ? null : await listAcls(target)
  // There is nothing to copy if either cluster has no authorizer.
  if (wanted === null || own === null) return { theirs: [], held: [] }
  const { theirs, held } = before ?? { theirs: wanted, held: [] }
  const missing = without(wanted, [...own, ...held])
  const waiting = without(missing, theirs)
  const due = without(missing, waiting)
  const removed = without([...theirs, ...without(stored.acls, theirs)], wanted)
  const isCreated = due.length === 0 || (await succeeds(target.admin.acls.create(due)))
  const isRemoved = removed.length === 0 || (await succeeds(target.admin.acls.delete(removed)))
  return {
    theirs: isRemoved ? wanted : [...wanted, ...removed],
    held: [...without(own, [...wanted, ...removed]), ...without(wanted, isCreated ? waiting : missing)],
  }
}

async function syncQuotas(
  { target, stored, succeeds }: Poll,
  wanted: readonly ClientQuotas[],
  before: SeenQuotas | undefined,
): Promise<SeenQuotas> {
  const own = await target.admin.quotas.list()
  const seen = new Map<string, SeenQuota>()
  const due: (readonly [string, Quota])[] = []
  for (const [key, now] of pairQuotas(wanted, own)) {
    const last = before?.get(key) ?? { theirs: null, own: null, isWaiting: false }
    const isChanged = now.theirs !== last.theirs
    // Do not overwrite a quota that was changed at the target since the last poll. If the target now has the very value
    // that was waiting to be copied, treat the quota as unchanged: another node may have copied it first.
    const isUntouched = now.own === last.own || (last.isWaiting && now.own === last.theirs)
    const isNews = (isChanged || last.isWaiting) && isUntouched
    const isRemoved = now.theirs === null && stored.quotas.get(key) === now.own
    const isWaiting = now.theirs !== now.own && (isRemoved || (before === undefined ? isChanged : isNews))
    seen.set(key, { ...now, isWaiting })
    if (isWaiting && (before === undefined || !isChanged || now.theirs === null)) due.push([key, now])
  }
  const changes = [...Map.groupBy(due, ([, { entity }]) => canonicalText(entity)).values()].map((all) => ({
    entity: all[0]?.[1].entity ?? {},
    quotas: Object.fromEntries(all.map(([, { name, theirs }]) => [name, theirs])),
  }))
  if (changes.length > 0 && (await succeeds(target.admin.quotas.alter(changes))))
    for (const [key, one] of due) seen.set(key, { ...one, own: one.theirs, isWaiting: false })
  return seen
}

/** Every quota that one of the two clusters has, by entity and name. */
function pairQuotas(theirs: readonly ClientQuotas[], own: readonly ClientQuotas[]): ReadonlyMap<string, Quota> {
  const found = new Map<string, Quota>()
  for (const [side, all] of Object.entries({ theirs, own }))
    for (const { entity, quotas } of all)
      for (const [name, value] of Object.entries(quotas)) {
        const key = canonicalText([entity, name])
        found.set(key, { entity, name, theirs: null, own: null, ...found.get(key), [side]: value })
      }
  return found
}

function without<T>(all: readonly T[], present: readonly T[]): readonly T[] {
  const known = new Set(present.map(canonicalText))
  return all.filter((item) => !known.has(canonicalText(item)))
}

/** Serializes a value with sorted keys, so that comparisons ignore field order. */
export function canonicalText(value: unknown): string {
  return JSON.stringify(value, (_name, member: unknown) =>
    typeof member === 'object' && member !== null && !Array.isArray(member)
      ? Object.fromEntries(Object.entries(member).toSorted(([one], [other]) => (one < other ? -1 : 1)))
      : member,
  )
}
