// Tracks the registered and planned versions of subjects. Schemas are compared locally, because the registry does not
// yet know the references and compatibility levels that the plan will create.
import { getOrInsert, toChunks } from '@millrace/base'
import type { CompatibilityLevel, RegistryAdmin, SchemaType } from '@millrace/registry'
import type { byAge, LANGUAGES, ResolvedReference } from '@millrace/registry-server'

const CONCURRENT_REQUESTS = 8

type ParsedSchema = ReturnType<(typeof LANGUAGES)['AVRO']['parse']>

export interface Version {
  readonly subject: string
  /** The version number in the registry, or null if the version is only planned. */
  readonly version: number | null
  readonly type: SchemaType
  readonly schema: string
  readonly references: readonly { readonly name: string; readonly subject: string; readonly target: Version }[]
}

/** Adds the context of `owner`, such as `:.eu:`, to a referenced subject that names no context. */
export function qualify(owner: string, subject: string): string {
  return subject.startsWith(':.') ? subject : (/^:\.[^:]*:/.exec(owner)?.[0] ?? '') + subject
}

/**
 * Reads schema versions and their references. Repeated reads of a version return the same object, so references can be
 * compared by identity.
 */
export class SubjectReader {
  readonly #registry: RegistryAdmin
  readonly #loaded = new Map<string, Promise<Version>>()

  constructor(registry: RegistryAdmin) {
    this.#registry = registry
  }

  /** Returns the subject's versions, oldest first, or an empty list if the subject does not exist. */
  async versions(subject: string): Promise<readonly Version[]> {
    const versions: Version[] = []
    for (const number of await this.#numbers(subject)) versions.push(await this.#read(subject, number))
    return versions
  }

  /** Returns a version of the subject (by default the latest), or null if it does not exist. */
  async version(subject: string, number?: number): Promise<Version | null> {
    const wanted = number ?? (await this.#numbers(subject)).at(-1)
    return wanted === undefined ? null : this.#read(subject, wanted).catch(nullIfMissing)
  }

  /**
   * Returns the effective compatibility level. Unlike the other methods, this needs `describe-configs` on the subject.
   */
  async level(subject: string): Promise<CompatibilityLevel> {
    return (await this.#registry.compatibility(subject).catch(nullIfMissing)) ?? this.#registry.compatibility()
  }

  /** Returns the compatibility level that the subject inherits if it has no level of its own. */
  inheritedLevel(subject: string): Promise<CompatibilityLevel> {
    const context = qualify(subject, '')
    return context === '' ? this.#registry.compatibility() : this.level(context)
  }

  async #numbers(subject: string): Promise<readonly number[]> {
    return (await this.#registry.versions(subject).catch(nullIfMissing)) ?? []
  }

  #read(owner: string, number: number): Promise<Version> {
    return getOrInsert(this.#loaded, `${number} ${owner}`, async () => {
      const stored = await this.#registry.schema(owner, number)
      const references = stored.references.map(async ({ name, subject, version }) => ({
        name,
        subject,
        target: await this.#read(qualify(owner, subject), version),
      }))
      return { ...stored, subject: owner, references: await Promise.all(references) }
    })
  }
}

/** Reads a value for each key, a few at a time. */
export async function readEach<Key, Value>(
  keys: Iterable<Key>,
  read: (key: Key) => Promise<Value>,
): Promise<ReadonlyMap<Key, Value>> {
  const entries: (readonly [Key, Value])[] = []
  for (const chunk of toChunks(new Set(keys), CONCURRENT_REQUESTS))
    entries.push(...(await Promise.all(chunk.map(async (key) => [key, await read(key)] as const))))
  return new Map(entries)
}

function nullIfMissing(error: unknown): null {
  if ((error as { readonly status?: number }).status === 404) return null
  throw error
}

interface Parsers {
  readonly LANGUAGES: typeof LANGUAGES
  readonly byAge: typeof byAge
}

/**
 * Compares schema versions, using the parsers of Millrace's registry. The methods throw `InvalidSchema` if a schema
 * cannot be parsed.
 */
export class SchemaComparer {
  readonly #parsers: Parsers
  readonly #parsed = new Map<Version, ParsedSchema>()
  readonly #references = new Map<Version, readonly ResolvedReference[]>()

  private constructor(parsers: Parsers) {
    this.#parsers = parsers
  }

  static async load(): Promise<SchemaComparer> {
    return new SchemaComparer(await import('@millrace/registry-server'))
  }

  /**
   * Finds the version in `versions` that a registry would consider identical to `wanted`. A registry may or may not
   * normalize schemas, so both the canonical and the normalized form are compared.
   */
  find(versions: readonly Version[], wanted: Version): Version | undefined {
    const { canonical, normalized } = this.#parse(wanted)
    const candidates = versions.filter(
      ({ type, references }) =>
        type === wanted.type &&
        references.length === wanted.references.length &&
        references.every(({ name, target }) =>
          wanted.references.some((reference) => reference.name === name && reference.target === target),
        ),
    )
    return (
      candidates.findLast((candidate) => this.#parse(candidate).canonical === canonical) ??
      candidates.findLast(({ schema }) => schema === normalized)
    )
  }

  /** Like `find`, but the references named in `unpinned` match any version of their subjects. */
  findUnpinned(versions: readonly Version[], wanted: Version, unpinned: ReadonlySet<string>): Version | undefined {
    const variants = new Map<string, Version>()
    return versions.findLast((candidate) => {
      const references = wanted.references.map((reference) => {
        const used = candidate.references.find(({ name }) => name === reference.name)
        return unpinned.has(reference.name) && used?.target.subject === reference.target.subject ? used : reference
      })
      const key = references.map(({ target }) => target.version).join()
      const variant = getOrInsert(variants, key, () => ({ ...wanted, references }))
      try {
        return this.find([candidate], variant) !== undefined
      } catch {
        // The schema does not parse with this candidate's references, so the candidate cannot be a match.
        return false
      }
    })
  }

  /** Returns why `next` is incompatible with the earlier versions, or null if it is compatible. */
  incompatibility(earlier: readonly Version[], next: Version, level: CompatibilityLevel): string | null {
    if (level === 'NONE') return null
    for (const previous of level.endsWith('_TRANSITIVE') ? earlier.toReversed() : earlier.slice(-1)) {
      if (previous.type !== next.type) return `the old schema is ${previous.type}, not ${next.type}`
      const [backward] = level.startsWith('FORWARD') ? [] : this.#parse(next).problems(this.#parse(previous))
      const [forward] = level.startsWith('BACKWARD') ? [] : this.#parse(previous).problems(this.#parse(next))
      const problem = backward ?? forward
      if (problem !== undefined) return this.#parsers.byAge(problem.description, problem === backward)
    }
    return null
  }

  #parse(version: Version): ParsedSchema {
    return getOrInsert(this.#parsed, version, () =>
      this.#parsers.LANGUAGES[version.type].parse(version.schema, this.#resolve(version)),
    )
  }

  #resolve(version: Version): readonly ResolvedReference[] {
    return getOrInsert(this.#references, version, () =>
      version.references.map(({ name, target }) => ({
        name,
        schema: target.schema,
        references: this.#resolve(target),
      })),
    )
  }
}
