import type { SeededRandom } from '@millrace/runtime'

/** The same SQL in Millrace's and PostgreSQL's dialects. PostgreSQL needs extra casts and parentheses around fields. */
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

/**
 * Expands a JSON list in table `a` into one row per element, with the alias `e`. PostgreSQL uses a different function,
 * which rejects `null`.
 */
function elements(list: string): Sql {
  return { ours: `json_each(${list}) e`, postgres: "json_array_elements_text((a.value->>'list')::json) e" }
}

/** The possible JSON values of each field. */
const FIELDS = {
  int: ['0', '1', '-3', '7', '12', '"5"', '"007"'],
  long: ['9007199254740993', '-4611686018427387904', '2'],
  decimal: ['1.50', '-0.25', '2.0', '10.75', '"3.5"', '10.1', '20.2', '0.07'],
  text: ['"ada"', '""', '"o\'neil"', '"ü😀"', '"a\\"b\\n"', '"null"', '"12 eggs"'],
  flag: ['true', 'false', '"true"'],
  list: ['[]', '[1,2,3]', '[4,null]'],
  object: ['{"n":3}', '{"n":-1,"0":true}', '"plain"', '5'],
  'a.b': ['1e2', '0.30000000000000004', '18446744073709551616', '1.123456789012345678', '-0', '"\\u00fc"'],
}
const STEPS = ['0', '1', '(-1)', '(-9)', "'n'", "'0'"]

/**
 * Generates random records and queries. Most operators are chained without parentheses, to test that Millrace and
 * PostgreSQL agree on operator precedence.
 */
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
      () => sql`select ${this.call()} from ${table} order by "offset"`,
      () => sql`select ${this.window()} from ${table} order by "offset"`,
      () => sql`select ${this.subquery(table)} from ${table} a order by "offset"`,
      () => this.join(table),
      () => this.wholeRows(table),
      () => sql`select ${this.renamedCall()} from ${table} order by "offset"`,
    )
  }

  private call(): Sql {
    const [int, text] = [this.field('int', 'bigint'), this.field(this.pick(Object.keys(FIELDS)), 'text')]
    const decimal = sql`cast(${this.pick([int, this.decimal()])} as ${this.pick(['numeric', 'decimal(9, 1)', 'numeric(9)'])})`
    return this.oneOf(
      () => sql`${this.pick(['', '-', 'abs', 'floor', 'ceil', 'round'])}(${decimal} * 2) / 4`,
      () => sql`coalesce(${decimal}, 1) / 8`,
      () => sql`${this.field(this.pick(['int', 'decimal']), 'numeric')} / ${this.pick(['2', '8', '10'])}`,
      () =>
        sql`round(${this.pick([this.decimal(), sql`${int} * 5`, '1.005', '-2.675'])}, ${this.pick(['-1', '0', '1', '2'])})`,
      () => sql`cast(${int} as ${this.pick(['int', 'integer', 'bigint', 'real'])}) / 2`,
      () => sql`cast(${text} as ${this.pick(['text', 'varchar'])})`,
      () => sql`cast(value->>'flag' as boolean)`,
      () => sql`trim(${text}, 'a1')`,
      () => sql`trim(replace(${text}, ${this.pick(["'a'", "'1'", "''"])}, ' '))`,
      () => sql`${text} ${this.pick(['', 'not'])} ${{ ours: 'like', postgres: 'ilike' }} ${this.pattern()}`,
    )
  }

  /** Generates a call of a function that has a different name in PostgreSQL. */
  private renamedCall(): Sql {
    const seconds = sql`1769860800 + 1000003 * ${this.field('int', 'bigint')}`
    const shift = this.pick(['-1 day', '+90 minutes', '-36 hours', '45 seconds'])
    const unit = this.pick(['day', 'month', 'year'])
    const time = `${seconds.ours}, 'unixepoch', '${shift}'`
    const instant = `to_timestamp(${seconds.postgres}) at time zone 'UTC' + interval '${shift}'`
    const [ours, postgres] = this.pick<readonly [string, string]>([
      [`datetime(${time})`, `(${instant})::text`],
      [`datetime(${time}, 'start of ${unit}')`, `date_trunc('${unit}', ${instant})::text`],
      [`date(${time})`, `(${instant})::date::text`],
      [`strftime('%Y-%m-%d %H:%M', ${time})`, `to_char(${instant}, 'YYYY-MM-DD HH24:MI')`],
      [`unixepoch(datetime(${time}))`, `extract(epoch from ${instant})`],
      ["json_extract(value, '$.object.n')", "value #>> '{object,n}'"],
      ["json_object('a', value->'list')", "replace(json_build_object('a', value->'list')::text, ' : ', ':')"],
      ["iif(value->>'flag', 1, 2)", "case when (value->>'flag')::boolean then 1 else 2 end"],
      [
        `group_concat(value->>'decimal'${this.pick(['', ", ','"])}) over (order by "offset")`,
        `string_agg(value->>'decimal', ',') over (order by "offset")`,
      ],
    ])
    return { ours, postgres }
  }

  private pattern(): string {
    const parts = Array.from({ length: this.random.below(4) }, () =>
      this.pick(['%', '%', '_', 'A', '1', '.', '!%', '😀']),
    )
    return `'${parts.join('')}' escape '!'`
  }

  private window(): Sql {
    const number = sql`0 + ${this.field('int', 'bigint')}`
    const partition = this.pick(['', sql`partition by ${this.field('text', 'text')}`])
    const direction = `${this.pick(['asc', 'desc'])} nulls ${this.pick(['first', 'last'])}`
    const order = sql`${partition} order by ${this.field('decimal', 'numeric')} ${direction}`
    const start = this.pick(['unbounded preceding', '2 preceding', 'current row'])
    const end = this.pick(['current row', '2 following', 'unbounded following'])
    const frame = `between ${start} and ${end} ${this.pick(['', '', 'exclude current row', 'exclude ties'])}`
    const aggregate = sql`${this.pick(['count', 'sum', 'min', 'max'])}(${number}) ${this.pick(['', 'filter (where "offset" > 2)'])}`
    return this.oneOf(
      () => sql`${aggregate} over (${order} ${this.pick(['range', 'groups'])} ${frame})`,
      () => sql`round(avg(${number}) over (${order} range ${frame}), 3)`,
      () =>
        sql`${this.pick(['lag', 'lead', 'first_value', 'last_value'])}(${number}) over (${order}, "offset" rows ${frame})`,
      () => sql`${this.pick(['rank', 'dense_rank'])}() over (${order})`,
      () => sql`${this.pick(['lag', 'lead'])}(${number}, ${this.pick(['2', '1, 0'])}) over (${order}, "offset")`,
      () => sql`row_number() over (${order}, "offset")`,
    )
  }

  /** Generates a subquery, which refers to the outer table as `a`. */
  private subquery(table: string): Sql {
    const [outer, inner] = [typed("a.value->>'int'", 'bigint'), sql`0 + ${this.field('int', 'bigint')}`]
    const list = elements(this.pick(["value->'list'", "a.value->'list'", "value, '$.list'"]))
    return this.oneOf(
      () => sql`${outer} ${this.pick(['in', 'not in'])} (select ${inner} from ${table} where "offset" < a."offset")`,
      () => sql`exists (select 1 from ${table} where ${inner} > ${outer})`,
      () => sql`(select ${this.pick(['count', 'sum'])}(distinct ${inner}) from ${table} where ${inner} <= ${outer})`,
      () => sql`(select ${this.pick(['count', 'sum', 'max'])}(${typed('value', 'bigint')}) from ${list})`,
      () => sql`2 in (select ${typed('e.value', 'bigint')} from ${list})`,
      () => sql`(select count(*) from ${list})`,
      () => sql`(select ${inner} from ${table} where "offset" < a."offset" order by "offset" desc limit 1)`,
    )
  }

  private join(table: string): Sql {
    const kind = this.pick(['inner', 'left', 'right', 'full'])
    const other = sql`select "offset" as position, 0 + ${this.field('int', 'bigint')} as n from ${table} order by 1 limit 5`
    const on = sql`on ${this.field('int', 'bigint')} = b.n order by 1 nulls first, 2 nulls first`
    return this.oneOf(
      () => sql`select "offset", position from ${table} ${kind} join (${other}) b ${on}`,
      () => sql`with b as (${other}) select "offset", position from ${table} ${kind} join b ${on}`,
      () =>
        sql`select e.value, count(*) from ${table} a, ${elements("a.value->'list'")} group by 1 having count(*) > 1 order by 1 nulls first`,
      () => sql`select count(*) from ${table} a ${kind} join ${table} b using ("offset") cross join ${table} c`,
    )
  }

  private wholeRows(table: string): Sql {
    const rows = (): Sql =>
      sql`select ${this.pick(['', 'distinct'])} ${this.field('int', 'bigint')} % ${this.pick(['3', '5'])} from ${table}`
    const more = this.pick(['', sql`${this.pick(['union', 'union all', 'intersect', 'except'])} ${rows()}`])
    return sql`${rows()} ${more} order by 1 nulls last ${this.pick(['', 'limit 3 offset 1'])}`
  }

  /** With `divides`, the expression can have integer divisions, for which our fields need a cast too. */
  private integer(depth: number, divides = this.oneIn(2)): Sql {
    const cast = (field: Sql): Sql => (divides ? sql`cast(${field} as bigint)` : field)
    if (this.oneIn(50)) return sql`(0 + ${cast(this.field(this.pick(['text', 'list', 'long']), 'bigint'))})`
    if (depth === 0)
      return cast(
        this.oneOf(
          () => this.field('int', 'bigint'),
          () => typed(this.pick(["value->'object'->>'n'", "(value->'list'->>0)", '2', '3', '10']), 'bigint'),
        ),
      )
    const part = (): Sql => this.integer(depth - 1, divides)
    const operation = (): Sql => sql`${part()} ${this.pick(['+', '-', '*', divides ? '/' : '*', '%'])} ${part()}`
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
