CREATE TABLE customers (
  id text PRIMARY KEY,
  email text NOT NULL,
  country text NOT NULL
);

CREATE TABLE revenue (
  hour timestamptz,
  country text,
  orders integer NOT NULL,
  cents bigint NOT NULL,
  PRIMARY KEY (hour, country)
);

-- When the topic `revenue` gets more partitions, a key can move, and its newer totals can overtake older ones.
-- The number of orders only grows, so an update that would lower it is outdated.
CREATE FUNCTION skip_update() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
CREATE TRIGGER keep_newest BEFORE UPDATE ON revenue
  FOR EACH ROW WHEN (NEW.orders < OLD.orders) EXECUTE FUNCTION skip_update();
