// Reads the syntax of declaration files. TypeScript 7 has no stable API for that, so this uses the bundler's parser.
import { type ESTree, parseSync } from 'rolldown/utils'

export type Node = ESTree.Node

/** Parses a declaration file, and returns its statements and comments. */
export function parse(text: string): { statements: readonly Node[]; comments: readonly ESTree.Span[] } {
  const { program, comments, errors } = parseSync('file.d.ts', text)
  if (errors[0] !== undefined) throw new Error(`${errors[0].message}\n${errors[0].codeframe}`)
  return { statements: program.body, comments }
}

/** The direct children of a node, each with the field that holds it. */
export function children(node: Node): (readonly [field: string, child: Node])[] {
  const isNode = (value: unknown): value is Node => typeof value === 'object' && value !== null && 'type' in value
  return Object.entries(node).flatMap(([field, value]) =>
    [value as unknown]
      .flat()
      .filter(isNode)
      .map((child) => [field, child] as const),
  )
}

/** The statement without its `export`. */
export function unwrap(statement: Node): Node {
  return (statement.type === 'ExportNamedDeclaration' && statement.declaration) || statement
}

/** Whether a statement declares a runtime value, as opposed to only a type. */
export function declaresValue(statement: Node): boolean {
  return !/^TS(?:Interface|TypeAlias)/.test(unwrap(statement).type)
}

/** The identifier that a statement declares, or null for imports and lists of exports. */
export function declaredName(statement: Node): { readonly name: string; readonly start: number } | null {
  const node = unwrap(statement)
  const id = node.type === 'VariableDeclaration' ? node.declarations[0]?.id : 'id' in node ? node.id : null
  return id?.type === 'Identifier' ? id : null
}

/** The text of an identifier, a literal or a qualified name such as `Symbol.asyncDispose`. */
export function nameOf(node: Node): string {
  if (node.type === 'TSQualifiedName') return `${nameOf(node.left)}.${node.right.name}`
  if (node.type === 'MemberExpression') return `${nameOf(node.object)}.${nameOf(node.property)}`
  if (node.type === 'Literal') return String(node.value)
  return node.type === 'Identifier' ? node.name : ''
}

export type Member =
  | ESTree.MethodDefinition
  | ESTree.PropertyDefinition
  | ESTree.TSMethodSignature
  | ESTree.TSPropertySignature

/** Whether a node is a named member of a class, an interface or an object type. */
export function isMember(node: Node): node is Member {
  return /(?:Method|Property)(?:Definition|Signature)$/.test(node.type)
}
