import { ErrorCode } from '@millrace/base'
import { type Acl, type Client, type ClientQuotas, KafkaError } from '@millrace/client'

/** Rules and quotas that the source had at the last look. */
export interface SeenAccess {
  readonly acls: readonly Acl[]
  readonly quotas: readonly ClientQuotas[]
}

export interface CopiedAccess extends SeenAccess {
  /** What this cluster has refused. */
  readonly problems: readonly string[]
}

/**
 * Copies rules and quotas. Those that only this cluster has stay, unless they were there at the last look (`before`) and were removed at the source since.
 * What is refused does not hold up the rest. Returns `before` for the next look.
 */
export async function copyAccess(
  source: Client,
  target: Client,
  before: SeenAccess = { acls: [], quotas: [] },
): Promise<CopiedAccess> {
  const problems: string[] = []
  const failed = (error: Error): void => void problems.push(error.message)
  const [wanted, own] = [await aclsOf(source), await aclsOf(target)]
  // A cluster without access control has no rules to follow, or cannot have any.
  const acls =
    wanted === null || own === null ? [] : await followAcls(target, { wanted, own, before: before.acls }, failed)
  const quotas = await followQuotas(source, target, before.quotas).catch((error: Error) => failed(error))
  return { acls, quotas: quotas ?? before.quotas, problems }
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

interface Lists<T> {
  readonly wanted: readonly T[]
  readonly own: readonly T[]
  readonly before: readonly T[]
}

/** Returns the rules of the source, and those that could not be removed yet. */
async function followAcls(
  { admin }: Client,
  { wanted, own, before }: Lists<Acl>,
  failed: (error: Error) => void,
): Promise<readonly Acl[]> {
  const missing = without(wanted, own)
  const removed = without(before, wanted)
  if (missing.length > 0) await admin.acls.create(missing).catch(failed)
  try {
    if (removed.length > 0) await admin.acls.delete(removed)
    return wanted
  } catch (error) {
    failed(error as Error)
    return [...wanted, ...removed]
  }
}

/** Returns the quotas of the source. */
async function followQuotas(
  source: Client,
  { admin }: Client,
  before: readonly ClientQuotas[],
): Promise<readonly ClientQuotas[]> {
  const [wanted, own] = [await source.admin.quotas.list(), await admin.quotas.list()]
  const [now, here, last] = [wanted, own, before].map(
    (all) => new Map(all.map(({ entity, quotas }) => [textOf(entity), quotas])),
  )
  const entities = new Map([...wanted, ...before].map(({ entity }) => [textOf(entity), entity]))
  const changes = [...entities].flatMap(([key, entity]) => {
    const [given = {}, present = {}, old = {}] = [now?.get(key), here?.get(key), last?.get(key)]
    const quotas = {
      ...Object.fromEntries(Object.entries(given).filter(([name, value]) => present[name] !== value)),
      // An entity keeps the quotas that only this cluster gives it.
      ...Object.fromEntries(
        Object.keys(old).flatMap((name) => (name in given || !(name in present) ? [] : [[name, null]])),
      ),
    }
    return Object.keys(quotas).length === 0 ? [] : [{ entity, quotas }]
  })
  if (changes.length > 0) await admin.quotas.alter(changes)
  return wanted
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
