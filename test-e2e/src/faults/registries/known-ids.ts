import type { SentSchema } from './drawn-schemas.ts'

/** The schema IDs that the registries have returned to the writers. */
export class KnownIds {
  /** Ids that belong to several schemas. */
  readonly faults: string[] = []
  private readonly texts = new Map<string, string>()

  get size(): number {
    return this.texts.size
  }

  add(subject: string, id: number, { schema, references }: Pick<SentSchema, 'schema' | 'references'>): void {
    const key = `${contextOf(subject)} ${id}`
    const text = `${schema.replaceAll(/\s/g, '')} ${JSON.stringify(references)}`
    const known = this.texts.get(key) ?? text
    if (known !== text) this.faults.push(`id ${key} belongs to ${known} and to ${text}`)
    this.texts.set(key, text)
  }
}

/** Returns a subject's context. Each context has its own schema ID sequence. */
function contextOf(subject: string): string {
  return subject.startsWith(':.') ? subject.slice(1, subject.indexOf(':', 1)) : '.'
}
