// java -cp TOMCAT Backend.java PORT FOLDER
import jakarta.servlet.http.HttpServlet;
import jakarta.servlet.http.HttpServletRequest;
import jakarta.servlet.http.HttpServletResponse;
import org.apache.catalina.Context;
import org.apache.catalina.startup.Tomcat;

public class Backend {
    public static void main(String[] args) throws Exception {
        Tomcat tomcat = new Tomcat();
        tomcat.setBaseDir(args[1]);
        tomcat.setPort(Integer.parseInt(args[0]));
        tomcat.getConnector().setProperty("address", "127.0.0.1");
        Context context = tomcat.addContext("", null);

        Tomcat.addServlet(context, "secret", new HttpServlet() {
            @Override
            protected void service(HttpServletRequest request, HttpServletResponse response) {
                response.setHeader("X-Secret", "1");
            }
        });
        context.addServletMappingDecoded("/api/admin/*", "secret");
        context.addServletMappingDecoded("/exact", "secret");

        Tomcat.addServlet(context, "report", new HttpServlet() {
            @Override
            protected void doGet(HttpServletRequest request, HttpServletResponse response) {
                response.setHeader("X-Secret", "1");
            }
        });
        context.addServletMappingDecoded("/report", "report");

        tomcat.start();
        tomcat.getServer().await();
    }
}
