// Generates code that uses a declaration according to its released signature. Any other types in that signature resolve
// to their current definitions. A changed type is therefore reported only once, and not again for every declaration
// that mentions it.
import type { ESTree } from 'rolldown/utils'
import type { Direction } from './report.ts'
import { isMember, type Member, nameOf, type Node, parse } from './syntax.ts'

/** One line of code that must compile, and the name or member that it uses. */
export interface Use {
  readonly subject: string
  readonly code: string
}

type Signature = ESTree.Function | ESTree.TSMethodSignature
type TypeDeclaration = ESTree.Class | ESTree.TSInterfaceDeclaration | ESTree.TSTypeAliasDeclaration

/** Returns the alias that lets a released declaration coexist with the current one. */
export function releasedName(name: string): string {
  return `Released${name}`
}

export class ReleasedUses {
  private readonly name: string
  private readonly statement: string
  private readonly directions: ReadonlySet<Direction>

  constructor(name: string, statement: string, directions: ReadonlySet<Direction>) {
    this.name = name
    this.statement = statement
    this.directions = directions
  }

  list(): Use[] {
    const { name } = this
    const node = parse(this.statement).statements[0] as Node
    if (node.type === 'TSDeclareFunction') return [{ subject: name, code: this.call(name, node) }]
    if (node.type === 'VariableDeclaration')
      return [{ subject: name, code: `${name} satisfies typeof ${releasedName(name)}` }]
    const type = node as TypeDeclaration
    const parameters = type.typeParameters?.params ?? []
    const all = typeArguments(parameters)
    const required = typeArguments(parameters.filter((parameter) => parameter.default === null))
    const declared = this.text(type.typeParameters).replaceAll(/(?<=<|, )(?:in |out )+/g, '')
    const scope = `void function ${declared}(now: ${name}${all}, old: ${releasedName(name)}${all})`
    const members: readonly Node[] = 'body' in type ? type.body.body : []
    return [
      { subject: name, code: `let short: ${name}${required}; ${this.useType(type).join('; ')}` },
      ...members.filter(isMember).map((member) => ({
        subject: `${name}.${nameOf(member.key)}`,
        code: this.useMember(member).join('; '),
      })),
    ].map(({ subject, code }) => ({ subject, code: `${scope} { ${code} }` }))
  }

  private useType(node: TypeDeclaration): string[] {
    const [passed, received] = ['old satisfies typeof now', 'now satisfies typeof old']
    const keys = 'void ((key: keyof typeof old): keyof typeof now => key)'
    if (node.type === 'TSTypeAliasDeclaration')
      // Adding to a union, such as the error codes, is not a breaking change.
      return node.typeAnnotation.type === 'TSUnionType' ? [passed] : [keys, ...this.byDirection(passed, received)]
    // A new required member is a breaking change only in input-only types, which users must construct themselves.
    return this.directions.has('output') ? [keys] : [keys, passed]
  }

  private useMember(member: Member): string[] {
    const key = member.computed ? `[${nameOf(member.key)}]` : `[${JSON.stringify(nameOf(member.key))}]`
    const [now, old] = member.static ? [this.name + key, releasedName(this.name) + key] : [`now${key}`, `old${key}`]
    if ('kind' in member && (member.kind === 'method' || member.kind === 'constructor')) {
      const callee = member.kind === 'method' ? now + (member.optional ? '!' : '') : `new ${this.name}`
      return this.directions.has('output') ? [this.call(callee, 'value' in member ? member.value : member)] : [now]
    }
    return [`const a = ${now}, b = ${old}`, ...this.byDirection('b satisfies typeof a', 'a satisfies typeof b')]
  }

  /**
   * Generates a wrapper that has the released signature and calls the current function, once with and once without the
   * optional arguments.
   */
  private call(callee: string, { params, typeParameters, returnType }: Signature): string {
    const parameters = (params as readonly (ESTree.FormalParameter | ESTree.FormalParameterRest)[]).map(
      (node, index) => {
        const name = (node.type === 'RestElement' ? '...' : '') + (nameOf(node) === 'this' ? 'this' : `p${index}`)
        return {
          name,
          isOptional: node.optional,
          text: name + (node.optional ? '?' : '') + this.text(node.typeAnnotation),
        }
      },
    )
    const callWith = (list: typeof parameters): string => {
      const names = list.map(({ name }) => name)
      const target = callee + typeArguments(typeParameters?.params ?? [])
      return names[0] === 'this' ? `(${target}).call(${names.join()})` : `${target}(${names.join()})`
    }
    const result = /^TS(?:ThisType|TypePredicate|VoidKeyword)$/.test(returnType?.typeAnnotation.type ?? '')
      ? null
      : returnType
    const head = `${this.text(typeParameters)}(${parameters.map(({ text }) => text).join()})${this.text(result)}`
    const required = parameters.filter(({ isOptional }) => !isOptional)
    return `void function ${head} { ${callWith(required)}; return ${callWith(parameters)} }`
  }

  private byDirection(input: string, output: string): string[] {
    return Array.from(this.directions, (direction) => (direction === 'input' ? input : output))
  }

  private text(node: ESTree.Span | null | undefined): string {
    return node ? this.statement.slice(node.start, node.end) : ''
  }
}

function typeArguments(parameters: readonly ESTree.TSTypeParameter[]): string {
  return parameters.length === 0 ? '' : `<${parameters.map(({ name }) => name.name).join()}>`
}
