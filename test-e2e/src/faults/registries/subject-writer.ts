// Each subject has a single writer, so the writer knows what the subject must contain after any registry failure.
import {
  type Reference,
  type SchemaType,
  type SentSchema,
  drawnSchema,
  partSchema,
  referenceName,
} from './drawn-schemas.ts'
import type { Answer, AnyRegistry } from './registries.ts'

const LEVELS = ['BACKWARD', 'FORWARD', 'FULL', 'BACKWARD_TRANSITIVE', 'FORWARD_TRANSITIVE', 'FULL_TRANSITIVE', 'NONE']

export interface KnownVersion {
  readonly id: number
  readonly sent: SentSchema
  isDeleted: boolean
}

export interface SubjectOptions {
  readonly registry: AnyRegistry
  /** Receives descriptions of incorrect responses. */
  readonly faults: string[]
  /** Called with each ID that a registry has returned. */
  onId(subject: string, id: number, sent: SentSchema): void
  readonly chance: () => number
  readonly type: SchemaType
  /** A number that no other schema has yet. */
  next(): number
}

/** The model of a subject, which tracks every acknowledged change. */
export class SubjectModel {
  readonly subject: string
  readonly versions = new Map<number, KnownVersion>()
  /** The subject's compatibility level, or null if it uses the default. */
  level: string | null = null
  private readonly options: SubjectOptions
  /** A schema that all of this subject's schemas reference, or null. It is registered under a separate subject. */
  private part: { readonly number: number; readonly reference: Reference; readonly model: SubjectModel } | null = null

  constructor(subject: string, options: SubjectOptions) {
    this.subject = subject
    this.options = options
  }

  /** This subject, and the referenced subject if there is one. */
  get all(): readonly SubjectModel[] {
    return this.part === null ? [this] : [this, this.part.model]
  }

  /** Writes the schema that all others refer to. */
  async beginWithPart(): Promise<void> {
    const { type, next } = this.options
    const model = new SubjectModel(`${this.subject}-part`, this.options)
    const number = next()
    await model.register(partSchema(type, number))
    const [version = 0] = model.versions.keys()
    this.part = { number, model, reference: { name: referenceName(type, number), subject: model.subject, version } }
  }

  /** Performs a random operation on the subject. */
  async step(): Promise<void> {
    const { chance } = this.options
    const deleted = this.numbers(true)
    const live = this.numbers(false)
    const what = chance()
    if (live.length === 0 || what < 0.45) await this.registerNext()
    else if (what < 0.55) await this.register(this.drawn([...this.versions.values()]).sent)
    else if (what < 0.65) await this.deleteVersion(this.drawn(live))
    else if (what < 0.7 && deleted.length > 0) await this.deleteVersion(this.drawn(deleted), true)
    else if (what < 0.75) await this.deleteSubject()
    else if (what < 0.85) await this.setLevel(this.drawn(LEVELS))
    else if (what < 0.9) await this.refuseWhileReadOnly()
    else await this.refuseDeletionOfPart()
  }

  /** Deletes everything permanently. */
  async end(): Promise<void> {
    if (this.numbers(false).length > 0) await this.deleteSubject()
    if (this.versions.size > 0) await this.deleteSubject(true)
    await this.part?.model.end()
  }

  async register(sent: SentSchema): Promise<void> {
    const { registry, onId } = this.options
    const answer = await registry.ask('POST', `/subjects/${this.subject}/versions`, sent)
    const { id } = answer.body as { readonly id?: number }
    if (id === undefined) return this.fault(`registering ${sent.schema}`, answer)
    onId(this.subject, id, sent)
    // Any other registry must see the new schema immediately.
    const seen = await registry.ask('POST', `/subjects/${this.subject}`, sent)
    const { id: seenId, version = 0 } = seen.body as { readonly id?: number; readonly version?: number }
    const known = this.versions.get(version)
    if (seenId !== id) return this.fault(`looking up schema ${id}`, seen)
    if (known === undefined) this.versions.set(version, { id, sent, isDeleted: false })
    else if (known.id !== id || known.isDeleted) this.fault(`version ${version} had schema ${known.id} before`, seen)
  }

  private registerNext(): Promise<void> {
    const { type, next } = this.options
    return this.register(drawnSchema(type, next(), this.part))
  }

  private async deleteVersion(version: number, isPermanent = false): Promise<void> {
    const path = `/subjects/${this.subject}/versions/${version}${isPermanent ? '?permanent=true' : ''}`
    const answer = await this.options.registry.ask('DELETE', path)
    this.checkDone(`deleting version ${version}`, answer)
    this.forget([version], isPermanent)
  }

  private async deleteSubject(isPermanent = false): Promise<void> {
    const path = `/subjects/${this.subject}${isPermanent ? '?permanent=true' : ''}`
    this.checkDone('deleting the subject', await this.options.registry.ask('DELETE', path))
    this.forget([...this.versions.keys()], isPermanent)
  }

  private forget(versions: readonly number[], isPermanent: boolean): void {
    for (const version of versions)
      if (isPermanent) this.versions.delete(version)
      else (this.versions.get(version) as KnownVersion).isDeleted = true
    // Deleting a subject's last version also deletes its settings.
    if (this.versions.size === 0) this.level = null
  }

  private async setLevel(level: string): Promise<void> {
    const answer = await this.options.registry.ask('PUT', `/config/${this.subject}`, { compatibility: level })
    if (answer.status === 200) this.level = level
    else this.fault(`setting ${level}`, answer)
  }

  private async refuseWhileReadOnly(): Promise<void> {
    const { registry, type, next } = this.options
    const path = `/mode/${this.subject}`
    this.checkDone('setting READONLY', await registry.ask('PUT', path, { mode: 'READONLY' }))
    const answer = await registry.ask('POST', `/subjects/${this.subject}/versions`, drawnSchema(type, next(), null))
    if (codeOf(answer) !== 42205) this.fault('registering in a read-only subject', answer)
    this.checkDone('deleting the mode', await registry.ask('DELETE', path))
  }

  private async refuseDeletionOfPart(): Promise<void> {
    if (this.part === null) return
    const answer = await this.options.registry.ask('DELETE', `/subjects/${this.part.model.subject}`)
    if (codeOf(answer) !== 42206) this.fault('deleting a schema that is referred to', answer)
  }

  /** Checks that a request succeeded. A retry may get 404 because the first attempt succeeded. */
  private checkDone(what: string, answer: Answer): void {
    const isDone = answer.status === 200 || (answer.isRepeated && answer.status === 404)
    if (!isDone) this.fault(what, answer)
  }

  private fault(what: string, { status, body, isRepeated }: Answer): void {
    this.options.faults.push(
      `${this.subject}: ${what}: ${status} ${JSON.stringify(body)}${isRepeated ? ' (repeated)' : ''}`,
    )
  }

  private numbers(isDeleted: boolean): readonly number[] {
    return [...this.versions].flatMap(([number, version]) => (version.isDeleted === isDeleted ? [number] : []))
  }

  private drawn<T>(from: readonly T[]): T {
    return from[Math.floor(this.options.chance() * from.length)] as T
  }
}

function codeOf({ body }: Answer): number | undefined {
  return (body as { readonly error_code?: number }).error_code
}
