import { hash } from 'node:crypto'
import { getOrInsert } from '@millrace/base'
import { type Contract, partsOfContract, VERSION_PROPERTY, withVersion } from './contract.ts'
import { type Draft, legacyText, formOfDraft, type ReadSchema } from './draft.ts'
import { subjectOfReference } from './names.ts'
import type { ParsedSchemas } from './parsed-schemas.ts'
import type { Reference, StoredSchema, Version } from './stored-schema.ts'
import type { Work } from './work.ts'

export interface Search {
  readonly draft: Draft
  readonly schemas: ParsedSchemas
  /** Whether equivalent schemas also match, such as a .proto file with its options in another order. */
  readonly normalize: boolean
}

/**
 * Finds the latest version that matches both the client's schema and `contract` (the metadata and rules). If there is
 * none, searches again and compares only the parts of the contract that the client sent. Most clients do not know about
 * metadata or rules that were added by someone else.
 */
export function* knownVersion(versions: readonly Version[], contract: Contract, search: Search): Work<Version | null> {
  const { given } = search.draft
  const [full, sent] = [computeContractIds(contract), computeContractIds(given)]
  const named = versions.filter(
    (version) => version.schema.schemaType === given.schemaType && isNamedBy(contract, version),
  )
  const isExact = ({ schema }: Version): boolean =>
    PARTS.every((part) => cachedContractIds(schema)[part] === full[part])
  const hasSent = ({ schema }: Version): boolean =>
    PARTS.every((part) => given[part] === null || [full[part], sent[part]].includes(cachedContractIds(schema)[part]))
  const exact = yield* findMatchingVersion(named.filter(isExact), search)
  return (
    exact ??
    (yield* findMatchingVersion(
      named.filter((version) => !isExact(version) && hasSent(version)),
      search,
    ))
  )
}

/** Returns the latest version that matches the schema in the request, or null. */
function* findMatchingVersion(versions: readonly Version[], search: Search): Work<Version | null> {
  const { draft } = search
  const read = yield* draft.read()
  const candidates = versions.toReversed()
  const hasReferences = ({ schema }: Version): boolean =>
    sameReferences(read.references, schema.references, draft.context)
  const isSame = (version: Version): boolean =>
    version.schema.schema === read.parsed.canonical && hasReferences(version)
  // Try an exact match first. It needs no parsing, and is enough for most requests.
  const same = candidates.find(isSame)
  if (same !== undefined) return same
  for (const version of candidates) if (yield* isEquivalent(version.schema, read, search)) return version
  const withReferences = candidates.filter(hasReferences)
  if (withReferences.length === 0) return null
  for (const isNormalized of search.normalize ? [false, true] : [false]) {
    const text = yield* legacyText(read, isNormalized)
    const legacy = withReferences.find(({ schema }) => schema.schema === text)
    if (legacy !== undefined) return legacy
  }
  return null
}

/**
 * Whether this version has the version number that the client's metadata specifies. Always true if the metadata
 * specifies no number. A client can force a new version by specifying an unused number.
 */
function isNamedBy(contract: Contract, { version, schema }: Version): boolean {
  const wanted = contract.metadata?.properties?.[VERSION_PROPERTY]
  return wanted === undefined || wanted === (schema.metadata?.properties?.[VERSION_PROPERTY] ?? String(version))
}

function* isEquivalent(schema: StoredSchema, read: ReadSchema, search: Search): Work<boolean> {
  const { draft, schemas, normalize } = search
  if (sameReferences(read.references, schema.references, draft.context)) {
    // Compare canonical forms, because another registry may have formatted the stored text differently.
    if ((yield* formOfDraft(read, 'canonical')) === (yield* schemas.formHash(schema, 'canonical'))) return true
    // Karapace stores JSON schemas with sorted members. To find such a schema, compare the normalized form of the
    // submitted schema even if `normalize` is off.
    const form = normalize ? 'normalized' : schema.schemaType === 'JSON' ? 'canonical' : null
    return form !== null && (yield* formOfDraft(read, 'normalized')) === (yield* schemas.formHash(schema, form))
  }
  // Avro serializers send a schema with all types inlined, even if it was registered with references. So compare both
  // schemas with their references resolved.
  if (schema.schemaType !== 'AVRO' || read.references.length > 0) return false
  const resolved = yield* formOfDraft(read, 'resolved')
  return resolved !== null && resolved === (yield* schemas.formHash(schema, 'resolved'))
}

const PARTS = ['metadata', 'ruleSet'] as const

type ContractIds = Readonly<Record<keyof Contract, string>>

const contractIds = new WeakMap<StoredSchema, ContractIds>()

function cachedContractIds(schema: StoredSchema): ContractIds {
  return getOrInsert(contractIds, schema, () => computeContractIds(schema))
}

/** Computes keys for comparing metadata and rules. The version property of the metadata is ignored. */
function computeContractIds({ metadata, ruleSet }: Contract): ContractIds {
  const unnumbered = withVersion(metadata, null)
  const { tags, properties, sensitive } = unnumbered ?? {}
  const isEmpty = [tags, properties, sensitive].every((part) => Object.keys(part ?? {}).length === 0)
  const idOf = (part: Contract): string => hash('sha256', JSON.stringify(partsOfContract(part)), 'base64')
  return {
    metadata: isEmpty ? '' : idOf({ metadata: unnumbered, ruleSet: null }),
    ruleSet: ruleSet === null ? '' : idOf({ metadata: null, ruleSet }),
  }
}

function sameReferences(some: readonly Reference[], others: readonly Reference[], context: string): boolean {
  const isSame = (a: Reference, b: Reference): boolean =>
    a.name === b.name &&
    a.version === b.version &&
    subjectOfReference(a.subject, context) === subjectOfReference(b.subject, context)
  return some.length === others.length && some.every((reference, at) => isSame(reference, others[at] as Reference))
}
