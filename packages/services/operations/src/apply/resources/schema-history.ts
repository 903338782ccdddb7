// The versions of subjects, as they are and as a plan extends them. Schemas are compared here and not by the registry, which cannot check a schema whose
// references or compatibility level are only planned.
import { getOrInsert, toChunks } from '@millrace/base'
import type { CompatibilityLevel, RegisteredSchema, RegistryAdmin, SchemaType } from '@millrace/registry'
import type { byAge, LANGUAGES, ResolvedReference } from '@millrace/registry-server'

const CONCURRENT_REQUESTS = 8

type ParsedSchema = ReturnType<(typeof LANGUAGES)['AVRO']['parse']>

export interface Version {
  readonly subject: string
  /** Null if it is only planned. */
  readonly version: number | null
  readonly type: SchemaType
  readonly schema: string
  readonly references: readonly { readonly name: string; readonly subject: string; readonly target: Version }[]
}

export interface Subject {
  readonly level: CompatibilityLevel
  /** The oldest first. */
  readonly versions: readonly Version[]
}

/** A reference without a context, such as `:.eu:`, has that of its subject. */
export function qualify(owner: string, subject: string): string {
  return subject.startsWith(':.') ? subject : (/^:\.[^:]*:/.exec(owner)?.[0] ?? '') + subject
}

/** Reads subjects with all that they refer to. Each version is one object, so references can be compared by identity. */
export async function readSubjects(
  registry: RegistryAdmin,
  names: Iterable<string>,
): Promise<ReadonlyMap<string, Subject>> {
  const loaded = new Map<string, Promise<Version>>()
  const link = async (owner: string, stored: RegisteredSchema): Promise<Version> => ({
    ...stored,
    subject: owner,
    references: await Promise.all(
      stored.references.map(async ({ name, subject, version }) => ({
        name,
        subject,
        target: await readVersion(qualify(owner, subject), version),
      })),
    ),
  })
  const readVersion = (subject: string, version: number): Promise<Version> =>
    getOrInsert(loaded, `${version} ${subject}`, async () => link(subject, await registry.schema(subject, version)))
  const readSubject = async (name: string): Promise<readonly [string, Subject]> => {
    const versions: Version[] = []
    for (const number of (await registry.versions(name).catch(nullIfMissing)) ?? [])
      versions.push(await readVersion(name, number))
    return [
      name,
      {
        versions,
        level: (await registry.compatibility(name).catch(nullIfMissing)) ?? (await registry.compatibility()),
      },
    ]
  }
  const subjects: (readonly [string, Subject])[] = []
  for (const chunk of toChunks(new Set(names), CONCURRENT_REQUESTS))
    subjects.push(...(await Promise.all(chunk.map(readSubject))))
  return new Map(subjects)
}

function nullIfMissing(error: unknown): null {
  if ((error as { readonly status?: number }).status === 404) return null
  throw error
}

interface Parsers {
  readonly LANGUAGES: typeof LANGUAGES
  readonly byAge: typeof byAge
}

/** Compares versions with the parsers of Millrace's registry. Its methods throw `InvalidSchema`. */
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

  /** The version that a registry would return for this schema, whether it normalizes schemas or not. */
  find(versions: readonly Version[], wanted: Version): Version | undefined {
    const { canonical, normalized } = this.#parse(wanted)
    const candidates = versions.filter(
      ({ type, references }) =>
        type === wanted.type &&
        references.length === wanted.references.length &&
        references.every(({ name, target }) =>
          wanted.references.some((one) => one.name === name && one.target === target),
        ),
    )
    return (
      candidates.findLast((one) => this.#parse(one).canonical === canonical) ??
      candidates.findLast(({ schema }) => schema === normalized)
    )
  }

  /** Why a version cannot follow the earlier ones; null if it can. */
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
