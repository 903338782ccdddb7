import { compactJson, normalizedJson, parseJson, sortedJson } from '@millrace/schema-model'
import type { Incompatibility, Language, ParsedSchema, ResolvedReference } from '../parsed-schema.ts'
import { checkReferences, PartBuilder, type Interpretation } from './build.ts'
import { jsonProblems } from './compatibility.ts'
import { Documents } from './documents.ts'
import type { Part } from './parts.ts'

class JsonSchema implements ParsedSchema {
  readonly canonical: string
  readonly name: string | null
  readonly fields: readonly string[]
  private readonly documents: Documents
  private readonly part: Part

  constructor(text: string, references: readonly ResolvedReference[]) {
    const schema = parseJson(text)
    this.canonical = compactJson(text)
    const { title, properties } = (schema ?? {}) as { readonly title?: unknown; readonly properties?: unknown }
    this.name = typeof title === 'string' ? title : null
    this.fields = typeof properties === 'object' ? Object.keys(properties ?? {}) : []
    this.documents = new Documents(schema, references)
    this.part = this.readBy('registry')
    checkReferences(this.part)
  }

  get normalized(): string {
    return normalizedJson(this.canonical)
  }

  /**
   * Returns the schema text with sorted members and rounded numbers. Karapace stores schemas in this form, even without
   * normalization.
   */
  legacyText(): string {
    return sortedJson(parseJson(this.canonical))
  }

  problems(writer: ParsedSchema): readonly Incompatibility[] {
    return jsonProblems(this.part, (writer as JsonSchema).part)
  }

  warnings(writer: ParsedSchema): readonly Incompatibility[] {
    const by = (reading: Interpretation): readonly Incompatibility[] =>
      jsonProblems(this.readBy(reading), (writer as JsonSchema).readBy(reading))
    const found = by('validator')
    return found.length > 0 ? found : by('validator of its draft')
  }

  private readBy(reading: Interpretation): Part {
    return new PartBuilder(this.documents, reading).part(this.documents.root)
  }

  formatted(): string | null {
    return null
  }
}

export const jsonSchema: Language = {
  parse: (schema, references) => new JsonSchema(schema, references),
}
