import { checkNameLength } from '../limits.ts'
import { type Enum, type Extension, allFields, type Message, type ProtoFile } from './syntax.ts'

/** A message or an enum with the location where it was found. */
export interface Declared {
  readonly type: Message | Enum
  /** The name including the package, such as `shop.Order.Item`. */
  readonly fullName: string
  /** The name without the package, such as `Order.Item`. */
  readonly name: string
  readonly isImported: boolean
  readonly file: ProtoFile
  readonly schema: ProtoSchema
}

/** An `extend`, and the package or message that contains it. */
export interface DeclaredExtension {
  readonly extension: Extension
  readonly scope: string
}

/** Limits how many outer levels of a package name are searched, because every type lookup tries each level. */
const MAX_PACKAGE_LEVELS = 12

/** A file and what it imports. */
export class ProtoSchema {
  readonly file: ProtoFile
  private readonly declared = new Map<string, Declared>()
  /**
   * The `extend` blocks. Each is keyed by the full name of its first field, so that it is recorded only once even if
   * its file is imported under two paths.
   */
  private readonly extended = new Map<string, DeclaredExtension>()
  /**
   * The names of the scopes (packages and messages) that contain types. A package also counts if only a subpackage has
   * types.
   */
  private readonly withTypes = new Set<string>()
  private readonly scopes = new Map<string, readonly string[]>()

  constructor(file: ProtoFile, imported: readonly ProtoFile[]) {
    this.file = file
    // Add the main file last, so that its types replace imported types with the same name.
    for (const dependency of imported) this.addFile(dependency, true)
    this.addFile(file, false)
  }

  /** Resolves a type name within the message `scope`, from the innermost scope outward. Null if it is unknown. */
  resolve(name: string, scope: string): Declared | null {
    if (name.startsWith('.')) return this.declared.get(name.slice(1)) ?? null
    for (const enclosing of this.enclosing(scope)) {
      const found = this.declared.get(join(enclosing, name))
      if (found !== undefined) return found
    }
    return null
  }

  /**
   * Returns the scopes to search for a type name, from `scope` outward to the root. Scopes without types are skipped.
   */
  private enclosing(scope: string): readonly string[] {
    const known = this.scopes.get(scope)
    if (known !== undefined) return known
    const found: string[] = []
    for (let end = scope.length; end > 0; end = scope.lastIndexOf('.', end - 1)) {
      const enclosing = scope.slice(0, end)
      if (this.withTypes.has(enclosing)) found.push(enclosing)
    }
    found.push('')
    this.scopes.set(scope, found)
    return found
  }

  /** Yields the types that this file declares, including nested types. */
  *own(): Iterable<Declared> {
    for (const declared of this.declared.values()) if (!declared.isImported) yield declared
  }

  all(): Iterable<Declared> {
    return this.declared.values()
  }

  get extensions(): Iterable<DeclaredExtension> {
    return this.extended.values()
  }

  named(name: string): Declared | null {
    return this.declared.get(join(this.file.package, name)) ?? null
  }

  private addFile(file: ProtoFile, isImported: boolean): void {
    const add = (type: Message | Enum, enclosing: string): void => {
      const name = join(enclosing, type.name)
      const fullName = join(file.package, name)
      checkNameLength(fullName)
      this.declared.delete(fullName)
      this.withTypes.add(enclosing === '' ? file.package : join(file.package, enclosing))
      this.declared.set(fullName, { type, fullName, name, isImported, file, schema: this })
      if (type.kind === 'enum') return
      addContent(type, name)
      for (const { group } of allFields(type)) if (group !== null) add(group, name)
    }
    const addContent = ({ types, extensions }: Message | ProtoFile, enclosing: string): void => {
      for (const type of types) add(type, enclosing)
      const scope = enclosing === '' ? file.package : join(file.package, enclosing)
      for (const extension of extensions) {
        this.extended.set(join(scope, extension.fields[0]?.name ?? ''), { extension, scope })
        for (const { group } of extension.fields) if (group !== null) add(group, enclosing)
      }
    }
    addContent(file, '')
    // In the package `com.shop.orders`, `common.Money` means `com.shop.common.Money`.
    const levels = file.package.split('.', MAX_PACKAGE_LEVELS)
    for (let count = 1; count <= levels.length; count++) this.withTypes.add(levels.slice(0, count).join('.'))
  }
}

export function join(enclosing: string, name: string): string {
  return enclosing === '' ? name : `${enclosing}.${name}`
}
