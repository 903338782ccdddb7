import { ErrorCode } from '@millrace/base'
import { type Acl, type Client, type ClientQuotas, KafkaError, type QuotaChange } from '@millrace/client'

/** Rules and quotas that the source had at the last look. */
export interface SeenAccess {
  readonly acls: readonly Acl[]
  readonly quotas: readonly ClientQuotas[]
  /** Rules that this cluster had then, and those that were revoked here earlier but that the source still had. */
  readonly held: readonly Acl[]
  /** The quotas that this cluster had after that look. A later entry of an entity replaces an earlier one. */
  readonly ownQuotas: readonly QuotaChange[]
}

export interface CopiedAccess extends SeenAccess {
  /** What this cluster has refused. */
  readonly problems: readonly string[]
}

/**
 * Copies rules and quotas. Those that only this cluster has stay, unless they were there at the last look (`before`) and were removed at the source since.
 * What was revoked or changed here since then stays so: where two sites copy each other, the source has only a copy of it, which will follow.
 * What is refused does not hold up the rest. Returns `before` for the next look.
 */
export async function copyAccess(
  source: Client,
  target: Client,
  before: SeenAccess = { acls: [], quotas: [], held: [], ownQuotas: [] },
): Promise<CopiedAccess> {
  const problems: string[] = []
  const failed = (error: Error): void => void problems.push(error.message)
  const [wanted, own] = [await aclsOf(source), await aclsOf(target)]
  // A cluster without access control has no rules to follow, or cannot have any.
  const rules =
    wanted === null || own === null ? { acls: [], held: [] } : await followAcls(target, { wanted, own, before }, failed)
  const quotas = await followQuotas(source, target, before).catch((error: Error) => failed(error))
  return { ...before, ...rules, ...quotas, problems }
}

/** The same for a promotion, which goes on without rules and quotas. Returns why these could not be copied, or null. */
export async function tryCopyAccess(source: Client, target: Client): Promise<string | null> {
  const { problems } = await copyAccess(source, target).catch((error: Error) => ({ problems: [error.message] }))
  return problems.length === 0 ? null : `Rules and quotas were not copied: ${problems.join('; ')}`
}

async function aclsOf({ admin }: Client): Promise<readonly Acl[] | null> {
  return admin.acls.list().catch((error: unknown) => {
    if (error instanceof KafkaError && error.code === ErrorCode.SECURITY_DISABLED) return null
    throw error
  })
}

interface Rules {
  readonly wanted: readonly Acl[]
  readonly own: readonly Acl[]
  readonly before: SeenAccess
}

/** Among the rules of the source that it returns are those that could not be removed yet. */
async function followAcls(
  { admin }: Client,
  { wanted, own, before }: Rules,
  failed: (error: Error) => void,
): Promise<Pick<SeenAccess, 'acls' | 'held'>> {
  const succeeds = (call: Promise<unknown>): Promise<boolean> =>
    call.then(
      () => true,
      (error: Error) => (failed(error), false),
    )
  const missing = without(wanted, [...own, ...before.held])
  const removed = without(before.acls, wanted)
  const isCreated = missing.length === 0 || (await succeeds(admin.acls.create(missing)))
  const isRemoved = removed.length === 0 || (await succeeds(admin.acls.delete(removed)))
  return {
    acls: isRemoved ? wanted : [...wanted, ...removed],
    held: [...without(own, [...wanted, ...removed]), ...(isCreated ? wanted : without(wanted, missing))],
  }
}

async function followQuotas(
  source: Client,
  { admin }: Client,
  before: SeenAccess,
): Promise<Pick<SeenAccess, 'quotas' | 'ownQuotas'>> {
  const [wanted, own] = [await source.admin.quotas.list(), await admin.quotas.list()]
  const [now, here, last, lastHere] = [wanted, own, before.quotas, before.ownQuotas].map(
    (all) => new Map(all.map(({ entity, quotas }) => [textOf(entity), quotas])),
  )
  const entities = new Map([...wanted, ...before.quotas].map(({ entity }) => [textOf(entity), entity]))
  const changes = [...entities].flatMap(([key, entity]) => {
    const [given = {}, present = {}, old = {}, oldHere = {}] = [now, here, last, lastHere].map((all) => all?.get(key))
    // Only what has changed at the source comes, and not if that is just the value that this cluster had.
    const changed = Object.keys({ ...old, ...given }).filter((name) => {
      const isEcho = name in given && given[name] === oldHere[name]
      return given[name] !== old[name] && given[name] !== present[name] && !isEcho
    })
    const quotas = Object.fromEntries(changed.map((name) => [name, given[name] ?? null]))
    return changed.length === 0 ? [] : [{ entity, quotas }]
  })
  if (changes.length > 0) await admin.quotas.alter(changes)
  const altered = changes.map(({ entity, quotas }) => ({ entity, quotas: { ...here?.get(textOf(entity)), ...quotas } }))
  return { quotas: wanted, ownQuotas: [...own, ...altered] }
}

/** What the first list has and the second one lacks. */
function without<T>(all: readonly T[], present: readonly T[]): readonly T[] {
  const known = new Set(present.map(textOf))
  return all.filter((one) => !known.has(textOf(one)))
}

/** The members of an object can be in any order. */
function textOf(value: unknown): string {
  return JSON.stringify(value, (_name, member: unknown) =>
    typeof member === 'object' && member !== null && !Array.isArray(member)
      ? Object.fromEntries(Object.entries(member).toSorted(([one], [other]) => (one < other ? -1 : 1)))
      : member,
  )
}
