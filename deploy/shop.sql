create database copy;
create database shop;
\connect shop
create table orders (
  id serial primary key,
  item text not null,
  price numeric(10, 2),
  note text default 'none',
  ordered_at timestamptz not null default now()
);
insert into orders (item, price, note) values ('pencil', 0.95, null);
