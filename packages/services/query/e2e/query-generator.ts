import type { SeededRandom } from '@millrace/runtime'

/** The same SQL for both. PostgreSQL's has the casts and the parentheses around fields that it needs. */
export interface Sql {
  readonly ours: string
  readonly postgres: string
}

function sql(texts: TemplateStringsArray, ...parts: readonly (Sql | string)[]): Sql {
  const write = (side: keyof Sql): string =>
    String.raw(texts, ...parts.map((part) => (typeof part === 'string' ? part : part[side])))
  return { ours: write('ours'), postgres: write('postgres') }
}

function typed(ours: string, type: string): Sql {
  return { ours, postgres: `(${ours})::${type}` }
}

/** The JSON that each field can have. Doubles hold these decimals and their products exactly. */
const FIELDS = {
  int: ['0', '1', '-3', '7', '12', '"5"', '"007"'],
  long: ['9007199254740993', '-4611686018427387904', '2'],
  decimal: ['1.50', '-0.25', '2.0', '10.75', '"3.5"'],
  text: ['"ada"', '""', '"o\'neil"', '"ü😀"', '"a\\"b\\n"', '"null"', '"12 eggs"'],
  flag: ['true', 'false', '"true"'],
  list: ['[]', '[1,2,3]', '[4,null]'],
  object: ['{"n":3}', '{"n":-1,"0":true}', '"plain"', '5'],
  'a.b': ['1e2', '0.30000000000000004', '18446744073709551616', '1.123456789012345678', '-0', '"\\u00fc"'],
}
const STEPS = ['0', '1', '(-1)', '(-9)', "'n'", "'0'"]

/** Random records and queries. Operators are mostly chained without parentheses, so that each side applies its own precedence. */
export class QueryGenerator {
  private readonly random: SeededRandom

  constructor(random: SeededRandom) {
    this.random = random
  }

  record(): string | null {
    if (this.oneIn(12)) return null
    const fields = Object.entries(FIELDS).filter(() => !this.oneIn(12))
    return `{${fields.map(([name, values]) => `"${name}":${this.oneIn(12) ? 'null' : this.pick(values)}`).join()}}`
  }

  query(table: string): Sql {
    const any = (): Sql =>
      this.oneOf(
        () => this.text(2),
        () => this.bits(),
        () => this.decimal(),
        () => this.condition(2),
      )
    return this.oneOf(
      () => sql`select ${any()} from ${table} order by "offset"`,
      () => sql`select ${any()} from ${table} where "offset" = ${String(this.random.below(8))}`,
      () => sql`select "offset" from ${table} where ${this.condition(2)} order by 1`,
      () =>
        sql`select ${this.field('text', 'text collate "C"')}, count(*), sum(${this.decimal()}), max(0 + ${this.integer(1)}) from ${table} group by 1 order by 1 nulls first`,
    )
  }

  private integer(depth: number): Sql {
    if (this.oneIn(50)) return sql`(0 + ${this.field(this.pick(['text', 'list', 'long']), 'bigint')})`
    if (depth === 0)
      return this.oneOf(
        () => this.field('int', 'bigint'),
        () => typed(this.pick(["value->'object'->>'n'", "(value->'list'->>0)", '2', '3', '10']), 'bigint'),
      )
    const part = (): Sql => this.integer(depth - 1)
    const operation = (): Sql => sql`${part()} ${this.pick(['+', '-', '*', '/', '%'])} ${part()}`
    return this.oneOf(
      operation,
      operation,
      () => sql`(${operation()})`,
      () => sql`- ${part()}`,
    )
  }

  private bits(): Sql {
    return this.oneOf(
      () => sql`0 + ${this.integer(3)}`,
      () =>
        sql`${this.pick(['', '~'])} ${this.integer(1)} ${this.pick(['&', '|', '<< 2 |', '>> 1 &'])} ${this.integer(1)}`,
    )
  }

  private decimal(): Sql {
    const field = this.field('decimal', 'numeric')
    return sql`${field} ${this.pick(['+', '-', '*', '%', '/ 4 +'])} ${this.pick([field, '0.5', this.field('int', 'bigint')])}`
  }

  private text(depth: number): Sql {
    const name = (): string => this.pick(Object.keys(FIELDS))
    const field = (): Sql => this.field(name(), 'text')
    const part = this.oneOf(
      field,
      () => typed(`value->'${this.pick(['list', 'object', 'text'])}'->>${this.pick(STEPS)}`, 'text'),
      () => sql`coalesce(${field()}, '?')`,
      () => sql`case when ${this.field('flag', 'boolean')} then ${field()} else 'no' end`,
      () => sql`nullif(${field()}, 'ada')`,
      () => sql`length(${field()})`,
      () => sql`0 + ${this.integer(1)}`,
    )
    return sql`${depth === 0 ? "'a '" : this.text(this.random.below(depth))} || ${part}`
  }

  private condition(depth: number): Sql {
    if (depth > 0)
      return sql`${this.pick(['', 'not'])} ${this.condition(this.random.below(depth))} ${this.pick(['and', 'or'])} ${this.condition(0)}`
    return this.oneOf(
      () => this.field('flag', 'boolean'),
      () => sql`coalesce(${this.field('flag', 'boolean')}, false)`,
      () => sql`${this.field('flag', 'boolean')} is ${this.pick(['true', 'not true', 'false'])}`,
      () => sql`${this.integer(1)} ${this.pick(['=', '<>', '<', '>=', 'is distinct from'])} ${this.decimal()}`,
      () =>
        sql`${this.field('int', 'bigint')} ${this.pick(['= 7', 'between 1 and 7', 'in (0, 5)', 'not in (1, null)'])}`,
      () => sql`${this.text(0)} ${this.pick(["= 'a true'", "like '%0'", 'is null'])}`,
      () => sql`${this.field(this.pick(Object.keys(FIELDS)), 'text')} like ${this.pick(["'t%'", "'%0'", "'__'"])}`,
    )
  }

  private field(name: string, type: string): Sql {
    return typed(`value->>'${name}'`, type)
  }

  private oneOf(...choices: readonly (() => Sql)[]): Sql {
    return this.pick(choices)()
  }

  private pick<T>(choices: readonly T[]): T {
    return choices[this.random.below(choices.length)] as T
  }

  private oneIn(count: number): boolean {
    return this.random.below(count) === 0
  }
}
