-- Each command of the \d family runs. What they print is not compared here.
\o /dev/null
create table described (id serial primary key, name text unique);
create view described_view as select name from described;
\d \dS \d+ described \d+ described_view \d+ described_id_seq \d+ described_pkey
\d pg_class \d+ pg_tables \da \daS \dA \dA+
\dAc \dAc+ \dAf \dAf+ \dAo \dAo+
\dAp \dAp+ \db \db+ \dc \dcS+
\dconfig \dconfig+ * \dC \dC+ \dd \ddS
\dD \dD+ \ddp \dE \dE+ \des
\des+ \det \det+ \deu \deu+ \dew
\dew+ \df \dfS \df+ lower \dfa sum \dfw rank
\dfn \dft \dfp \df lower text \dF \dF+
\dFd \dFd+ \dFp \dFp+ \dFt \dFt+
\dg \dg+ \di \di+ \dl \dl+
\dL \dLS+ \dm \dm+ \dn \dnS+
\do \doS+ + \dO \dOS+ \dp \dpS
\dP \dP+ \dPi \dPtn+ \drds \dRp
\dRp+ \dRs \dRs+ \ds \ds+ \dt
\dtS+ \dT \dTS+ \du \du+ \dv
\dvS+ \dx \dx+ \dX \dy \dy+
\l \l+ \z
\sf lower(text)
\sv described_view
\lo_list
drop table described cascade;
