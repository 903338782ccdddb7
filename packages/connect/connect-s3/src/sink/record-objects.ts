import type { Data, Schema } from '@millrace/connect'
import type { ObjectWriter } from './object-writer.ts'
import type { RecordPart } from './record-parts.ts'

/** The value, key or headers of one record. */
export interface WrittenPart extends RecordPart {
  readonly data: Data
  /** The schema that all records in this part's file share, or null if the file accepts any schema. */
  readonly schema: Schema | null
}

/**
 * The S3 objects that store one sequence of records: one each for the values, keys and headers. The records are in the
 * same order in each object.
 */
export class RecordObjects {
  readonly writers: readonly ObjectWriter[]
  private readonly schemas: readonly (Schema | null)[]

  /**
   * `parts` are the first record's value, followed by its key and headers if those are stored. `writers` has one writer
   * per part. The constructor takes only the schemas from `parts`, so the caller must still add the record.
   */
  constructor(parts: readonly WrittenPart[], writers: readonly ObjectWriter[]) {
    this.schemas = parts.map(({ schema }) => schema)
    this.writers = writers
  }

  takes(parts: readonly WrittenPart[]): boolean {
    return parts.every(({ schema }, at) => schema === this.schemas[at])
  }

  /** Adds a record to all objects. If any part does not fit its format, this throws and adds nothing. */
  add(parts: readonly WrittenPart[], offset: number): void {
    const adding = parts.map(({ data }, at) => (this.writers[at] as ObjectWriter).prepare(data))
    for (const add of adding) add(offset)
  }

  /**
   * Completes the uploads. The value object is published last, so a reader that finds it also finds the keys and
   * headers.
   */
  async finish(untilPublishable: Promise<void> | null): Promise<void> {
    const [first, ...others] = this.writers
    if (others.length === 0) return first?.finish(untilPublishable)
    const beside = Promise.all(others.map((writer) => writer.finish(untilPublishable))).then(() => undefined)
    await Promise.all([beside, first?.finish(beside)])
  }

  async abort(): Promise<void> {
    await Promise.allSettled(this.writers.map((writer) => writer.abort()))
  }
}
