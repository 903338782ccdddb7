import { type ESTree, parseSync, transformSync, Visitor } from 'rolldown/utils'

/** The names that a file uses without defining them. */
export interface ExternalNames {
  readonly variables: Iterable<string>
  /** Members of `this`. */
  readonly fields: Iterable<string>
  /** Members of other objects, and keys of object literals and patterns. */
  readonly members: Iterable<string>
}

/** Collects a file's external names, ignoring types. Throws if the source does not parse. */
export function externalNames(file: string, source: string): ExternalNames {
  const { code, errors } = transformSync(file, source, { tsconfig: false, typescript: { onlyRemoveTypeImports: true } })
  const parsed = parseSync('stripped.mjs', code, { showSemanticErrors: true })
  const error = errors[0] ?? parsed.errors[0]
  if (error !== undefined) throw new Error(`${file} does not parse: ${error.message}`)
  const [fields, members, declared] = [new Set<string>(), new Set<string>(), new Set<string>()]
  const keys = new Set<ESTree.Node>()
  const addKey = (names: Set<string>, key: ESTree.Node, { computed }: { computed: boolean }): void => {
    if (key.type === 'Literal' && typeof key.value === 'string') names.add(key.value)
    if (key.type !== 'Identifier' || computed) return
    names.add(key.name)
    keys.add(key)
  }
  const scopes = new Scopes()
  const exit = (): void => scopes.exit()
  new Visitor({
    MemberExpression: (node) => addKey(node.object.type === 'ThisExpression' ? fields : members, node.property, node),
    Property: (node) => addKey(members, node.key, node),
    PropertyDefinition: (node) => addKey(declared, node.key, node),
    MethodDefinition: (node) => addKey(declared, node.key, node),
    Identifier: (node) => void (keys.has(node) || scopes.use(node.name)),
    ImportDeclaration: ({ specifiers }) => scopes.declare(specifiers.map(({ local }) => local)),
    VariableDeclarator: ({ id }) => scopes.declare([id]),
    ClassDeclaration: ({ id }) => scopes.declare([id]),
    CatchClause: ({ param }) => scopes.declare([param]),
    FunctionDeclaration: ({ id, params }) => {
      scopes.declare([id])
      scopes.enter(params)
    },
    FunctionExpression: ({ params }) => scopes.enter(params),
    ArrowFunctionExpression: ({ params }) => scopes.enter(params),
    BlockStatement: () => scopes.enter([]),
    'FunctionDeclaration:exit': exit,
    'FunctionExpression:exit': exit,
    'ArrowFunctionExpression:exit': exit,
    'BlockStatement:exit': exit,
  }).visit(parsed.program)
  return { variables: scopes.unresolved(), fields: difference(fields, declared), members }
}

type Pattern = ESTree.Node | null

class Scopes {
  private current = { used: new Set<string>(), declared: new Set<string>() }
  private readonly outer: (typeof this.current)[] = []

  enter(parameters: readonly Pattern[]): void {
    this.outer.push(this.current)
    this.current = { used: new Set(), declared: new Set() }
    this.declare(parameters)
  }

  exit(): void {
    const names = this.unresolved()
    this.current = this.outer.pop() ?? this.current
    for (const name of names) this.use(name)
  }

  use(name: string): void {
    this.current.used.add(name)
  }

  declare(patterns: readonly Pattern[]): void {
    for (const node of patterns) {
      if (node?.type === 'Identifier') this.current.declared.add(node.name)
      else if (node?.type === 'ObjectPattern') this.declare(node.properties)
      else if (node?.type === 'ArrayPattern') this.declare(node.elements)
      else if (node?.type === 'Property') this.declare([node.value])
      else if (node?.type === 'AssignmentPattern') this.declare([node.left])
      else if (node?.type === 'RestElement') this.declare([node.argument])
    }
  }

  unresolved(): string[] {
    return difference(this.current.used, this.current.declared)
  }
}

export function difference(names: Iterable<string>, others: Iterable<string>): string[] {
  const excluded = new Set(others)
  return [...names].filter((name) => !excluded.has(name))
}
