import type { Acl, Client } from '@millrace/client'
import { canonicalText, type SeenAccess, type SourceAccess } from './access.ts'
import { OriginStore } from './origin-store.ts'

type Entry =
  | { readonly acl: Acl }
  | { readonly quota: string; readonly value: number }
  | { readonly mirrors: readonly string[] }

const MIRRORS = 'mirrors'
/** This many mirror topics identify a migration, and fit into one record. */
const MAX_MIRRORS = 2_000

/**
 * The stored list of the ACLs and quotas that the source had. It lets a restarted node notice their removal.
 *
 * The list belongs to one migration, and is void once none of its mirror topics is copied any more. Otherwise a later
 * migration would revoke the ACLs of applications that have moved here, because the source has since dropped them.
 */
export class AccessOrigins implements SourceAccess {
  readonly acls: readonly Acl[]
  readonly quotas: ReadonlyMap<string, number>
  private readonly store: OriginStore<Entry>
  private readonly mirrors: readonly string[]

  private constructor(store: OriginStore<Entry>, mirrors: readonly string[]) {
    const all = [...store.entries.values()]
    const current = new Set(mirrors)
    const isValid = all.some((entry) => MIRRORS in entry && entry.mirrors.some((mirror) => current.has(mirror)))
    const entries = isValid ? all : []
    this.store = store
    this.mirrors = mirrors.toSorted().slice(0, MAX_MIRRORS)
    this.acls = entries.flatMap((entry) => ('acl' in entry ? entry.acl : []))
    this.quotas = new Map(entries.flatMap((entry) => ('quota' in entry ? [[entry.quota, entry.value]] : [])))
  }

  /** `mirrors` identifies the topics that are being copied. Read the list before polling the source. */
  static async read(target: Client, mirrors: readonly string[]): Promise<AccessOrigins> {
    return new AccessOrigins(await OriginStore.read<Entry>(target, 'access'), mirrors)
  }

  /** Stores the result of a poll. After an incomplete one it only adds, so that removals are retried. */
  async write({ acls, quotas }: SeenAccess, { isComplete }: { readonly isComplete: boolean }): Promise<void> {
    const next = new Map<string, Entry>()
    for (const acl of [...(isComplete ? [] : this.acls), ...(acls?.theirs ?? [])]) next.set(canonicalText(acl), { acl })
    for (const [quota, value] of isComplete ? [] : this.quotas) next.set(quota, { quota, value })
    for (const [quota, { theirs, own }] of quotas ?? []) {
      // Keep the earlier value until this cluster has the new one.
      const value = theirs === own ? theirs : (this.quotas.get(quota) ?? null)
      if (theirs !== null && value !== null) next.set(quota, { quota, value })
    }
    // The mirrors come last, so that an interrupted write never validates the entries of an earlier migration.
    if (next.size > 0) next.set(MIRRORS, { mirrors: this.mirrors })
    const removed = [...this.store.entries.keys()].filter((name) => !next.has(name))
    await this.store.write(new Map<string, Entry | null>([...removed.map((name) => [name, null] as const), ...next]))
  }
}
