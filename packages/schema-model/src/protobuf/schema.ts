import { checkNameLength } from '../limits.ts'
import type { Enum, Message, ProtoFile } from './syntax.ts'

/** A message or an enum with the place where it was found. */
export interface Declared {
  readonly type: Message | Enum
  /** With its package: `shop.Order.Item`. */
  readonly fullName: string
  /** Without its package: `Order.Item`. */
  readonly name: string
  /** Whether it comes from another file. */
  readonly isImported: boolean
  readonly schema: ProtoSchema
}

/** A file and what it imports. */
export class ProtoSchema {
  readonly file: ProtoFile
  private readonly declared = new Map<string, Declared>()
  /** The packages and messages that have types. */
  private readonly withTypes = new Set<string>()
  private readonly scopes = new Map<string, readonly string[]>()

  constructor(file: ProtoFile, imported: readonly ProtoFile[]) {
    this.file = file
    // The types of the file itself are declared last, because they count where others have the same name.
    for (const one of imported) this.addFile(one, true)
    this.addFile(file, false)
  }

  /** The type that a name means within the message `scope`: names are looked up from the inside to the outside. Null if it is unknown. */
  resolve(name: string, scope: string): Declared | null {
    if (name.startsWith('.')) return this.declared.get(name.slice(1)) ?? null
    for (const around of this.around(scope)) {
      const found = this.declared.get(join(around, name))
      if (found !== undefined) return found
    }
    return null
  }

  /** The packages and messages around a scope that have types, from the inside to the outside, and the scope itself. */
  private around(scope: string): readonly string[] {
    const known = this.scopes.get(scope)
    if (known !== undefined) return known
    const found: string[] = []
    for (let end = scope.length; end > 0; end = scope.lastIndexOf('.', end - 1)) {
      const around = scope.slice(0, end)
      if (this.withTypes.has(around)) found.push(around)
    }
    found.push('')
    this.scopes.set(scope, found)
    return found
  }

  /** The types of the file itself, with those inside of them. */
  *own(): Iterable<Declared> {
    for (const declared of this.declared.values()) if (!declared.isImported) yield declared
  }

  named(name: string): Declared | null {
    return this.declared.get(join(this.file.package, name)) ?? null
  }

  private addFile(file: ProtoFile, isImported: boolean): void {
    const add = (type: Message | Enum, around: string): void => {
      const name = join(around, type.name)
      const fullName = join(file.package, name)
      checkNameLength(fullName)
      this.declared.delete(fullName)
      this.withTypes.add(around === '' ? file.package : join(file.package, around))
      this.declared.set(fullName, { type, fullName, name, isImported, schema: this })
      if (type.kind === 'enum') return
      for (const inner of type.types) add(inner, name)
      for (const { group } of type.fields) if (group !== null) add(group, name)
    }
    for (const type of file.types) add(type, '')
  }
}

export function join(around: string, name: string): string {
  return around === '' ? name : `${around}.${name}`
}
