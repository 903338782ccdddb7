// Finds the user-visible surface of a declaration: its public members, and the other declarations that those members
// refer to.
import { type Declaration, type Import, Module } from './modules.ts'
import { children, isMember, type Member, nameOf, type Node, unwrap } from './syntax.ts'

/** A reference from one declaration to another. */
export interface Reference {
  readonly start: number
  readonly end: number
  readonly target: Declaration | Import
  /** The name as written in the referencing file. */
  readonly localName: string
  /**
   * Whether values at this position flow in the opposite direction to the enclosing type. For example, if users receive
   * a function, they supply its parameters.
   */
  readonly isReversed: boolean
}

export interface PublicMember extends Pick<Reference, 'isReversed'> {
  readonly node: Member
  /** The path from the declaration to the member, such as `RunOptions.retry.attempts`. */
  readonly path: string
  /** Whether the member is in a type literal (`{ ... }`), instead of directly in a class or an interface. */
  readonly isInline: boolean
}

export interface Surface {
  readonly references: Reference[]
  readonly members: PublicMember[]
  /** The non-public text ranges, each with its replacement in the report. */
  readonly omissions: { readonly start: number; readonly end: number; readonly text: string }[]
}

/** Whether an export or a member, such as `RunOptions.retry.attempts`, may change or disappear. */
export type Exemption = (path: string, facts: { readonly isDeprecated: boolean }) => boolean

/** The AST fields that hold the name of another declaration. */
const NAME_FIELDS = new Set(['typeName', 'exprName', 'expression', 'superClass', 'qualifier'])
/**
 * Matches the source paths of server internals and of the compiled streams topology. Tests can reach these types, but
 * they are not public API.
 */
const INTERNALS =
  /^packages\/(?:cluster|node\/server|core\/base\/src\/world|sdk\/streams\/src\/graph\/(?:node|topology))\b/
const SETTING = /^\{(?=.*\bdoc: )[^{]*?\btype: ['"]([A-Z]+)['"];/s

/**
 * Returns the public surface of a declaration, or null if the declaration matches `INTERNALS`. Omits private, protected,
 * exempt and `@internal` members. Also omits any constructor that needs an instance of an unexported class, because
 * users cannot call such a constructor.
 */
export function surfaceOf(
  declaration: Declaration,
  exported: ReadonlySet<Declaration>,
  isExempt: Exemption,
): Surface | null {
  if (INTERNALS.test(declaration.module.path) && !exported.has(declaration)) return null
  return scan(declaration, isExempt, (constructor) => {
    const needed = new Set([{ ...declaration, statements: [constructor] }])
    for (const type of needed) {
      if (type.statements.some((statement) => unwrap(statement).type === 'ClassDeclaration')) return true
      for (const { target } of scan(type, isExempt, () => false).references)
        if ('module' in target && !exported.has(target)) needed.add(target)
    }
    return false
  })
}

function scan(
  { name, module, statements }: Declaration,
  isExempt: Exemption,
  isInternal: (constructor: Node) => boolean,
): Surface {
  const surface: Surface = { references: [], members: [], omissions: [] }
  const omit = ({ start, end }: Pick<Node, 'start' | 'end'>, text: string): void =>
    void surface.omissions.push({ start, end, text })
  const isHidden = (member: Member, path: string): boolean =>
    isExempt(path, { isDeprecated: module.isDeprecated(member) }) ||
    /private|protected/.test(member.accessibility ?? '') ||
    member.key.type === 'PrivateIdentifier' ||
    module.docComment(member).includes('@internal') ||
    (nameOf(member.key) === 'constructor' && isInternal(member))

  function visit(node: Node, outer: Omit<PublicMember, 'node'>): void {
    const { isReversed, isInline } = outer
    const path = isMember(node) ? `${outer.path}.${nameOf(node.key)}` : outer.path
    if (isMember(node) && isHidden(node, path)) return omit(node, '')
    // Report only the name and type of a connector setting. Its description and choices are free to change.
    const setting = node.type === 'TSTypeLiteral' ? SETTING.exec(module.text.slice(node.start, node.end)) : null
    if (setting !== null) return omit(node, `{ type: '${setting[1]}'; doc: string }`)
    if (isMember(node)) surface.members.push({ node, path, isReversed, isInline })
    for (const [field, child] of children(node))
      if (NAME_FIELDS.has(field) || (field === 'key' && isMember(node) && node.computed)) {
        const reference = resolve(module, child.type === 'TSImportType' ? child : node, child)
        if (reference !== null) surface.references.push({ ...reference, isReversed })
      } else {
        const isParameter = field === 'params' && !node.type.startsWith('TSTypeParameter')
        if (child.type === 'ObjectPattern' && isParameter && 'params' in node) {
          const name = `arg${(node.params as Node[]).indexOf(child)}${child.optional ? '?' : ''}`
          omit({ start: child.start, end: child.typeAnnotation?.start ?? child.end }, name)
        }
        visit(child, { path, isReversed: isReversed !== isParameter, isInline: node.type === 'TSTypeLiteral' })
      }
  }

  for (const statement of statements) visit(statement, { path: name, isReversed: false, isInline: false })
  return surface
}

/** Resolves `Name`, `namespace.Name` and `import('file').Name`. */
function resolve(module: Module, parent: Node, node: Node): Omit<Reference, 'isReversed'> | null {
  const imported = parent.type === 'TSImportType' ? parent : null
  const qualified = imported?.qualifier ?? node
  const [localName = '', inner = ''] = nameOf(qualified).split('.')
  const first = module.lookUp(localName, imported?.source.value)
  const target = first instanceof Module ? first.exports.get(inner)?.resolve() : first
  if (target === undefined || target instanceof Module) return null
  const length = localName.length + (first === target ? 0 : inner.length + 1)
  return { start: (imported ?? node).start, end: qualified.start + length, target, localName }
}
