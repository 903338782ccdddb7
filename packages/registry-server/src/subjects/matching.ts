import { withoutIndexes } from '@millrace/schema-model'
import { hash } from 'node:crypto'
import { type Contract, partsOfContract, VERSION_PROPERTY, withVersion } from './contract.ts'
import { type Draft, formOfDraft, type ReadSchema } from './draft.ts'
import { subjectOfReference } from './names.ts'
import type { ParsedSchemas } from './parsed-schemas.ts'
import type { Reference, StoredSchema, Version } from './stored-schema.ts'
import type { Work } from './work.ts'

export interface Search {
  readonly draft: Draft
  readonly schemas: ParsedSchemas
  /** Null finds the schema whatever metadata and rules it has. */
  readonly contract: Contract | null
  /** Also finds schemas that mean the same, such as a .proto file with its options in another order. */
  readonly normalize: boolean
}

/** The latest of these versions that has the schema of the draft. */
export function* matching(versions: readonly Version[], search: Search): Work<Version | null> {
  const { draft, contract } = search
  const read = yield* draft.read()
  const wanted = contract === null ? null : contractId(contract)
  const candidates = versions
    .filter(({ schema }) => schema.schemaType === draft.given.schemaType)
    .filter((version) => isNamedBy(contract, version))
    .filter(({ schema }) => wanted === null || knownContractId(schema) === wanted)
    .toReversed()
  const isSame = ({ schema }: Version): boolean =>
    schema.schema === read.parsed.canonical && sameReferences(read.references, schema.references, draft.context)
  // First without reading them, which is enough for most requests.
  const same = candidates.find(isSame)
  if (same !== undefined) return same
  for (const version of candidates) if (yield* meansTheSame(version.schema, read, search)) return version
  return null
}

/** Metadata may name the version that the client expects. A number that no version has asks for a new one. */
function isNamedBy(contract: Contract | null, { version, schema }: Version): boolean {
  const wanted = contract?.metadata?.properties?.[VERSION_PROPERTY]
  return wanted === undefined || wanted === (schema.metadata?.properties?.[VERSION_PROPERTY] ?? String(version))
}

function* meansTheSame(schema: StoredSchema, read: ReadSchema, search: Search): Work<boolean> {
  const { draft, schemas, normalize } = search
  if (sameReferences(read.references, schema.references, draft.context)) {
    // Earlier versions stored compiled files without the indexes of their messages.
    if (schema.schemaType === 'PROTOBUF' && schema.schema === withoutIndexes(read.parsed.canonical)) return true
    // Another registry may have written it in another way.
    if ((yield* formOfDraft(read, 'canonical')) === (yield* schemas.formOf(schema, 'canonical'))) return true
    // Karapace stores JSON schemas with the members of objects sorted by name.
    const form = normalize ? 'normalized' : schema.schemaType === 'JSON' ? 'canonical' : null
    return form !== null && (yield* formOfDraft(read, 'normalized')) === (yield* schemas.formOf(schema, form))
  }
  // Serializers for Avro send a schema with all its types in it, also if it was registered with references.
  if (schema.schemaType !== 'AVRO' || read.references.length > 0) return false
  const resolved = yield* formOfDraft(read, 'resolved')
  return resolved !== null && resolved === (yield* schemas.formOf(schema, 'resolved'))
}

const contractIds = new WeakMap<StoredSchema, string>()

function knownContractId(schema: StoredSchema): string {
  let id = contractIds.get(schema)
  if (id === undefined) contractIds.set(schema, (id = contractId(schema)))
  return id
}

/** The same for the same metadata and rules, except for the version that they name. */
function contractId({ metadata, ruleSet }: Contract): string {
  const unnumbered = withVersion(metadata, null)
  const { tags, properties, sensitive } = unnumbered ?? {}
  const isEmpty = [tags, properties, sensitive].every((part) => Object.keys(part ?? {}).length === 0)
  const parts = partsOfContract({ metadata: isEmpty ? null : unnumbered, ruleSet })
  return hash('sha256', JSON.stringify(parts), 'base64')
}

function sameReferences(some: readonly Reference[], others: readonly Reference[], context: string): boolean {
  const text = (list: readonly Reference[]): string =>
    JSON.stringify(list.map(({ name, subject, version }) => [name, subjectOfReference(subject, context), version]))
  return some.length === others.length && text(some) === text(others)
}
