import type { Data, Schema } from '@millrace/connect'
import type { ObjectWriter } from './object-writer.ts'
import type { RecordPart } from './record-parts.ts'

/** A part of one record. */
export interface WrittenPart extends RecordPart {
  readonly data: Data
  /** The schema that all records of its file have; null if they may have any. */
  readonly schema: Schema | null
}

/** The objects with the values, keys and headers of the same records, which have the same order in each of them. */
export class RecordObjects {
  readonly writers: readonly ObjectWriter[]
  private readonly schemas: readonly (Schema | null)[]

  /** With the parts of the first record, the value first, and an object for each. The record still has to be added. */
  constructor(parts: readonly WrittenPart[], writers: readonly ObjectWriter[]) {
    this.schemas = parts.map(({ schema }) => schema)
    this.writers = writers
  }

  takes(parts: readonly WrittenPart[]): boolean {
    return parts.every(({ schema }, at) => schema === this.schemas[at])
  }

  /** Throws, and adds nothing to any of the objects, if a part does not fit its format. */
  add(parts: readonly WrittenPart[], offset: number): void {
    const adding = parts.map(({ data }, at) => (this.writers[at] as ObjectWriter).prepare(data))
    for (const add of adding) add(offset)
  }

  /** Uploads the rest. The values appear last, so that a reader who finds them also finds their keys and headers. */
  async finish(untilPublishable: Promise<void> | null): Promise<void> {
    const [first, ...others] = this.writers
    if (others.length === 0) return first?.finish(untilPublishable)
    const beside = Promise.all(others.map((one) => one.finish(untilPublishable))).then(() => undefined)
    await Promise.all([beside, first?.finish(beside)])
  }

  async abort(): Promise<void> {
    await Promise.allSettled(this.writers.map((one) => one.abort()))
  }
}
