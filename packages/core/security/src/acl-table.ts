import { getOrInsert } from '@millrace/base'
import { type Acl, type ResourceType, WILDCARD } from './acls.ts'

/** The ACLs of a cluster, indexed by resource. */
export interface Acls extends Iterable<Acl> {
  readonly size: number
  /** Changes whenever the ACLs change, which invalidates cached decisions. */
  readonly version: number
  has(acl: Acl): boolean
  /** Returns the ACLs that apply to a resource: those for its exact name, for a prefix of its name, and for `*`. */
  matching(type: ResourceType, name: string): readonly Acl[]
  /** All ACLs for a type of resource. */
  ofType(type: ResourceType): Iterable<Acl>
}

/** The ACLs of one resource type, keyed by resource name or prefix. The lists are replaced, never modified in place. */
interface TypeIndex {
  readonly literal: Map<string, readonly Acl[]>
  readonly prefixed: Map<string, readonly Acl[]>
  /** How many prefixes there are of each length, so that a lookup tries only these lengths. */
  readonly lengths: Map<number, number>
}

const NONE: readonly Acl[] = Object.freeze([])

/**
 * A mutable implementation of {@link Acls}. The cost of a change or lookup does not depend on how many ACLs other
 * resources have.
 */
export class AclTable implements Acls {
  size = 0
  version = 0
  private readonly types = new Map<ResourceType, TypeIndex>()

  has(acl: Acl): boolean {
    const listed = this.types.get(acl.resourceType)?.[acl.pattern].get(acl.resourceName) ?? NONE
    return listed.some((existing) => isSame(existing, acl))
  }

  *[Symbol.iterator](): Iterator<Acl> {
    for (const type of this.types.keys()) yield* this.ofType(type)
  }

  *ofType(type: ResourceType): Iterable<Acl> {
    const index = this.types.get(type)
    if (index === undefined) return
    for (const acls of index.literal.values()) yield* acls
    for (const acls of index.prefixed.values()) yield* acls
  }

  matching(type: ResourceType, name: string): readonly Acl[] {
    const index = this.types.get(type)
    if (index === undefined) return NONE
    const found = [...(index.literal.get(name) ?? NONE)]
    if (name !== WILDCARD) found.push(...(index.literal.get(WILDCARD) ?? NONE))
    for (const length of index.lengths.keys())
      if (length <= name.length) found.push(...(index.prefixed.get(name.slice(0, length)) ?? NONE))
    return found
  }

  /** Adds an ACL, unless it is already present. */
  add(acl: Acl): void {
    if (this.has(acl)) return
    const index = this.indexOfType(acl.resourceType)
    const listed = index[acl.pattern].get(acl.resourceName)
    index[acl.pattern].set(acl.resourceName, listed === undefined ? [acl] : [...listed, acl])
    if (listed === undefined && acl.pattern === 'prefixed') count(index.lengths, acl.resourceName.length, 1)
    this.size++
    this.version++
  }

  /** Removes an ACL, if it is present. */
  remove(acl: Acl): void {
    if (!this.has(acl)) return
    const index = this.indexOfType(acl.resourceType)
    const listed = index[acl.pattern].get(acl.resourceName) ?? NONE
    const rest = listed.filter((existing) => !isSame(existing, acl))
    if (rest.length > 0) index[acl.pattern].set(acl.resourceName, rest)
    else {
      index[acl.pattern].delete(acl.resourceName)
      if (acl.pattern === 'prefixed') count(index.lengths, acl.resourceName.length, -1)
    }
    this.size--
    this.version++
  }

  /** Replaces the ACLs with an independent copy of another table's. */
  copyFrom(other: AclTable): void {
    this.types.clear()
    for (const [type, { literal, prefixed, lengths }] of other.types)
      this.types.set(type, { literal: new Map(literal), prefixed: new Map(prefixed), lengths: new Map(lengths) })
    this.size = other.size
    this.version++
  }

  private indexOfType(type: ResourceType): TypeIndex {
    return getOrInsert(this.types, type, () => ({ literal: new Map(), prefixed: new Map(), lengths: new Map() }))
  }
}

function count(lengths: Map<number, number>, length: number, change: number): void {
  const next = (lengths.get(length) ?? 0) + change
  if (next > 0) lengths.set(length, next)
  else lengths.delete(length)
}

function isSame(a: Acl, b: Acl): boolean {
  return (
    a.principal === b.principal && a.host === b.host && a.operation === b.operation && a.permission === b.permission
  )
}
